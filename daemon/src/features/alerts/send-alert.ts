// Sends one alert to one receiver: runs a program with Pacemaker's variables, posts JSON to a URL, or hands a mail to this machine's sendmail.
import { readFile, stat } from "node:fs/promises";
import type { AlertReceiver } from "@systole/core";
import { timeLimit, type Processes, type ProcessRequest } from "@systole/core/ports";
import { readParameters, readSecret, withoutSecrets, type SecretPlaces } from "@systole/sdk";
import { harmless } from "../../kit/terminal.js";
import { entrySentence } from "../../node/journal/entry-words.js";
import type { JournalEntry } from "../../node/journal/journal-entry.js";
import { pacemakerVariables, type AlertSurroundings } from "./pacemaker-variables.js";
import { SENDMAIL } from "./settings.js";
import { webhookProblem, withoutPath } from "./webhook-url.js";

const MAX_OUTPUT_BYTES = 4096;
const MAX_REASON_CHARACTERS = 300;
const MAX_SUBJECT_CHARACTERS = 200;

export interface AlertAnswer {
  readonly ok: boolean;
  /** What the receiver said, or why it could not be reached. Contains no secret of the configuration. */
  readonly answer: string;
}

interface AlertSending extends AlertSurroundings {
  readonly processes: Processes;
}

/** Makes one attempt. Never rejects. */
export async function sendAlert(
  { to, timeoutMs }: AlertReceiver,
  entry: JournalEntry,
  { processes, ...surroundings }: AlertSending,
  signal: AbortSignal,
): Promise<AlertAnswer> {
  const run = (request: Omit<ProcessRequest, "timeoutMs">): Promise<AlertAnswer> =>
    runProgram(processes, { ...request, timeoutMs, maxOutputBytes: MAX_OUTPUT_BYTES }, signal);
  try {
    switch (to.kind) {
      case "program": {
        const { values, secrets } = await readParameters(to.variables, places);
        const own = pacemakerVariables(entry, to.recipient, surroundings);
        const env = { ...own, SYSTOLE_EVENT: JSON.stringify(entry), ...values };
        const { ok, answer } = await run({ command: to.program, args: [], env });
        return { ok, answer: withoutSecrets(answer, secrets) };
      }
      case "mail":
        return await run({ command: SENDMAIL, args: ["-i", to.address], input: mailOf(entry, to.address) });
      case "webhook":
        return await post(to.url, entry, timeLimit(timeoutMs, signal));
    }
  } catch (error) {
    return { ok: false, answer: short(messageOf(error)) };
  }
}

/** The receiver in logs and messages. Of a URL, whose path may be a secret, only the host. */
export function receiverName({ to }: Pick<AlertReceiver, "to">): string {
  switch (to.kind) {
    case "program":
      return to.recipient === undefined ? to.program : `${to.program} for ${withoutPath(to.recipient)}`;
    case "mail":
      return `mail to ${to.address}`;
    case "webhook":
      return `webhook ${typeof to.url === "string" ? withoutPath(to.url) : `in ${to.url.file}`}`;
  }
}

async function runProgram(
  processes: Processes,
  request: ProcessRequest,
  signal: AbortSignal,
): Promise<AlertAnswer> {
  const { exitCode, signal: endedBy, stdout, stderr, timedOut } = await processes.run(request, signal);
  const said = short(`${stdout}\n${stderr}`);
  const after = said === "" ? "" : `: ${said}`;
  if (timedOut) return { ok: false, answer: `did not end within ${request.timeoutMs / 1000} s${after}` };
  if (exitCode === 0) return { ok: true, answer: said === "" ? "exited with 0" : said };
  return {
    ok: false,
    answer: `${endedBy === null ? `exited with ${exitCode}` : `was ended by ${endedBy}`}${after}`,
  };
}

const loadWebhooks = () => import("./post-webhook.js");

/** Loads what the receiver needs. Call it early, because an upgrade may replace the files while the daemon runs. */
export function prepareFor({ to }: AlertReceiver): void {
  // The first alert reports a failure.
  if (to.kind === "webhook") void loadWebhooks().catch(() => undefined);
}

const places: SecretPlaces = {
  env: {},
  async read(path) {
    const { mode } = await stat(path);
    return { mode, text: await readFile(path, "utf8") };
  },
};

async function post(
  source: string | { readonly file: string },
  entry: JournalEntry,
  signal: AbortSignal,
): Promise<AlertAnswer> {
  const text = await readSecret(source, places);
  const problem = webhookProblem(text);
  if (problem !== undefined) throw new Error(`the URL in the file is not valid; ${problem}`);
  const url = new URL(text);
  const { postWebhook } = await loadWebhooks();
  const response = await postWebhook(url, JSON.stringify(entry), signal);
  // Servers like to repeat the path, which may be a secret.
  const path = `${url.pathname}${url.search}`;
  const said = short(withoutSecrets(await response.text(), path === "/" ? [] : [path]));
  return { ok: response.ok, answer: `answered ${response.status}${said === "" ? "" : `: ${said}`}` };
}

function mailOf(entry: JournalEntry, address: string): string {
  const sentence = harmless(entrySentence(entry));
  // Other characters than ASCII would have to be encoded in a header.
  const subject = sentence.replaceAll(/[^ -~]/g, "?").slice(0, MAX_SUBJECT_CHARACTERS);
  const fields = Object.entries(entry.fields).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  return [
    `To: ${address}`,
    `Subject: ${subject}`,
    "Auto-Submitted: auto-generated",
    "MIME-Version: 1.0",
    "Content-Type: text/plain; charset=utf-8",
    "Content-Transfer-Encoding: 8bit",
    "",
    `${sentence}.`,
    "",
    `event: ${entry.name}`,
    `time: ${entry.time}`,
    `number: ${entry.node} ${entry.seq}`,
    ...fields.map(harmless),
    "",
  ].join("\n");
}

/** The reason of an abort is the cause of its error. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.name === "AbortError" && error.cause instanceof Error ? error.cause.message : error.message;
}

/** The text in one line, of limited length. */
function short(text: string): string {
  const line = harmless(text.trim().replaceAll(/\s+/g, " "));
  return line.length > MAX_REASON_CHARACTERS ? `${line.slice(0, MAX_REASON_CHARACTERS)}…` : line;
}
