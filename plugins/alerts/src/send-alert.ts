// Sends one alert to one receiver: runs a program with Pacemaker's variables, posts to a URL, or hands a mail to this machine's sendmail.
import {
  type Delivered,
  errorText,
  hidingSecrets,
  type Processes,
  type ProcessRequest,
  readParameters,
  withoutSecrets,
} from "@systole/sdk";
import { type JournalEntry, type Machine, type Receiver, sanitize } from "@systole/sdk/daemon";
import { secretsOn } from "@systole/sdk/node";
import { mailOf } from "./mail.js";
import { type Message, messageOf } from "./message.js";
import { pacemakerVariables, type AlertContext } from "./pacemaker-variables.js";
import { type AlertReceiver, SENDMAIL } from "./settings.js";

const MAX_OUTPUT_BYTES = 4096;
const MAX_REASON_CHARACTERS = 300;
/** The exit code of sendmail for an address that does not exist. */
const EX_NOUSER = 67;

interface AlertSending extends AlertContext {
  readonly processes: Processes;
}

/** For the daemon, which must not block while it starts a program. */
export function senderFor(
  machine: Machine,
  receiver: AlertReceiver,
  model: () => AlertContext,
): Receiver["send"] {
  if (receiver.to.kind === "webhook") void loadWebhooks().catch(() => undefined);
  const processes = machine.processes;
  return (entry, signal) => sendAlert(machine, receiver, entry, { ...model(), processes }, signal);
}

/** Makes one attempt. Never rejects. */
export async function sendAlert(
  machine: Machine,
  { to, timeoutMs }: AlertReceiver,
  entry: JournalEntry,
  { processes, ...context }: AlertSending,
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
  const message = (): Message => messageOf(entry, context);
  try {
    switch (to.kind) {
      case "program": {
        const { values, secrets } = await readParameters(
          to.variables,
          secretsOn(machine.files, {}).passwords,
        );
        const own = pacemakerVariables(entry, to.recipient, context);
        const env = { ...own, SYSTOLE_EVENT: JSON.stringify(entry), ...values };
        return await run({ command: to.program, args: [], env }, secrets);
      }
      case "mail":
        return await run({
          command: SENDMAIL,
          args: ["-i", to.address],
          input: mailOf(message(), to.address),
        });
      case "webhook": {
        const { postWebhook } = await loadWebhooks();
        const late = new AbortController();
        const cancel = machine.clock.wakeAt(machine.clock.nowMs() + timeoutMs, () =>
          late.abort(new Error(`not done within ${timeoutMs} ms`)),
        );
        const delivered = await postWebhook(
          machine,
          to,
          message(),
          AbortSignal.any([signal, late.signal]),
        ).finally(cancel);
        return { ...delivered, answer: short(delivered.answer) };
      }
    }
  } catch (error) {
    return { ok: false, answer: short(withoutSecrets(reasonOf(error))) };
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
    ...(request.command === SENDMAIL && exitCode === EX_NOUSER && { isPermanent: true }),
  };
}

const loadWebhooks = () => import("./post-webhook.js");

/** The reason of an abort is the cause of its error. */
function reasonOf(error: unknown): string {
  return errorText(error instanceof Error && error.name === "AbortError" ? (error.cause ?? error) : error);
}

/** The text in one line, of limited length. */
function short(text: string): string {
  const line = sanitize(text.trim().replaceAll(/\s+/g, " "));
  return line.length > MAX_REASON_CHARACTERS ? `${line.slice(0, MAX_REASON_CHARACTERS)}…` : line;
}
