// Sends one alert to one receiver: runs a program with Pacemaker's variables, posts JSON to a URL, or hands a mail to this machine's sendmail.
import type { Delivered, Recipient } from "@systole/core";
import { NodeProcesses } from "@systole/core/node";
import { timeLimit, type Processes, type ProcessRequest, errorText } from "@systole/core/ports";
import { hidingSecrets, readParameters, readSecret, withoutSecrets } from "@systole/sdk";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import { posixSpawn } from "../../kit/posix-spawn.js";
import { sanitize } from "../../kit/terminal.js";
import { entrySentence } from "../../node/journal/entry-words.js";
import type { JournalEntry } from "../../node/journal/journal-entry.js";
import { pacemakerVariables, type AlertSurroundings } from "./pacemaker-variables.js";
import { type AlertReceiver, SENDMAIL } from "./settings.js";
import { webhookProblem } from "./webhook-url.js";

const MAX_OUTPUT_BYTES = 4096;
const MAX_REASON_CHARACTERS = 300;
const MAX_SUBJECT_CHARACTERS = 200;

interface AlertSending extends AlertSurroundings {
  readonly processes: Processes;
}

/** For the daemon, which must not block while it starts a program. */
export function senderFor(
  receiver: AlertReceiver,
  model: () => AlertSurroundings,
): Recipient<JournalEntry>["send"] {
  if (receiver.to.kind === "webhook") void loadWebhooks().catch(() => undefined);
  const processes = new NodeProcesses(posixSpawn());
  return (entry, signal) =>
    sendAlert(receiver, entry, { processes, nodes: model().nodes, groups: model().groups }, signal);
}

/** Makes one attempt. Never rejects. */
export async function sendAlert(
  { to, timeoutMs }: AlertReceiver,
  entry: JournalEntry,
  { processes, ...surroundings }: AlertSending,
  signal: AbortSignal,
): Promise<Delivered> {
  const run = (
    request: Omit<ProcessRequest, "timeoutMs">,
    secrets: readonly string[] = [],
  ): Promise<Delivered> =>
    runProgram(
      hidingSecrets(processes, secrets),
      { ...request, timeoutMs, maxOutputBytes: MAX_OUTPUT_BYTES },
      signal,
    );
  try {
    switch (to.kind) {
      case "program": {
        const { values, secrets } = await readParameters(to.variables, { ...LOCAL_SECRETS, env: {} });
        const own = pacemakerVariables(entry, to.recipient, surroundings);
        const env = { ...own, SYSTOLE_EVENT: JSON.stringify(entry), ...values };
        return await run({ command: to.program, args: [], env }, secrets);
      }
      case "mail":
        return await run({ command: SENDMAIL, args: ["-i", to.address], input: mailOf(entry, to.address) });
      case "webhook":
        return await post(to.url, entry, timeLimit(timeoutMs, signal));
    }
  } catch (error) {
    return { ok: false, answer: short(withoutSecrets(messageOf(error))) };
  }
}

async function runProgram(
  processes: Processes,
  request: ProcessRequest,
  signal: AbortSignal,
): Promise<Delivered> {
  const { exitCode, signal: endedBy, stdout, stderr, timedOut } = await processes.run(request, signal);
  const output = short(`${stdout}\n${stderr}`);
  const after = output === "" ? "" : `: ${output}`;
  if (timedOut) return { ok: false, answer: `did not end within ${request.timeoutMs / 1000} s${after}` };
  if (exitCode === 0) return { ok: true, answer: output === "" ? "exited with 0" : output };
  return {
    ok: false,
    answer: `${endedBy === null ? `exited with ${exitCode}` : `was ended by ${endedBy}`}${after}`,
  };
}

const loadWebhooks = () => import("./post-webhook.js");

async function post(
  source: string | { readonly file: string },
  entry: JournalEntry,
  signal: AbortSignal,
): Promise<Delivered> {
  const text = await readSecret(source, { ...LOCAL_SECRETS, env: {} });
  const problem = webhookProblem(text);
  if (problem !== undefined) throw new Error(`the URL in the file is not valid; ${problem}`);
  const url = new URL(text);
  const { postWebhook } = await loadWebhooks();
  const response = await postWebhook(url, JSON.stringify(entry), signal);
  // Servers often echo the request, whose path may be a secret too.
  const secrets = [`${url.pathname}${url.search}`, url.password].filter((one) => one !== "/");
  const output = short(withoutSecrets(await response.text(), secrets));
  return { ok: response.ok, answer: `answered ${response.status}${output === "" ? "" : `: ${output}`}` };
}

function mailOf(entry: JournalEntry, address: string): string {
  const sentence = sanitize(entrySentence(entry));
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
    ...fields.map(sanitize),
    "",
  ].join("\n");
}

/** The reason of an abort is the cause of its error. */
function messageOf(error: unknown): string {
  return errorText(error instanceof Error && error.name === "AbortError" ? (error.cause ?? error) : error);
}

/** The text in one line, of limited length. */
function short(text: string): string {
  const line = sanitize(text.trim().replaceAll(/\s+/g, " "));
  return line.length > MAX_REASON_CHARACTERS ? `${line.slice(0, MAX_REASON_CHARACTERS)}…` : line;
}
