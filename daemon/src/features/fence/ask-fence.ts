// `systole fence …`: asks the daemon, and prints its answer as text or JSON.
import { advised } from "@systole/core/command-lines";
import { durationText } from "@systole/core/durations";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, paint, wrappedText, type Output, type Terminal, jsonText } from "../../kit/terminal.js";
import type { FenceDocument } from "../../node/control/answer-schema.js";
import { askDaemon } from "../../node/control/control-client.js";
import type { FenceDocumentOf } from "../../node/control/fence-document.js";
import { operate, type OperateOptions } from "../../node/control/operate.js";
import type { FenceQuestion } from "../../node/control/protocol.js";
import { controlSocketPath } from "../../node/control/run-directory.js";

export interface AskFenceOptions {
  readonly runDir: string;
  readonly json?: boolean;
}

export interface SureOptions {
  readonly yes?: boolean;
}

/** Every device has ten seconds each for its list, its status, and the reason of an unknown status. */
const TIMEOUT_MS = 40_000;

/** Resolves to the exit code: of a test, 1 when no level could fence the node. */
export async function askFence(
  machine: Machine,
  question: FenceQuestion,
  { runDir, json }: AskFenceOptions,
  terminal: Terminal,
): Promise<number> {
  const answer = await askDaemon(machine, controlSocketPath(runDir), question, { timeoutMs: TIMEOUT_MS });
  if (!answer.ok || answer.fence === undefined) {
    const command = question.command.replace("-", " ");
    terminal.err.write(
      `systole ${command}: ${sanitize(answer.reason ?? "the daemon sent an empty answer")}\n`,
    );
    return EXIT_CODES.error;
  }
  const { fence } = answer;
  terminal.out.write(json === true ? jsonText(fence) : fenceTable(fence, terminal.out));
  return fence.kind === "test" && !fence.ok ? EXIT_CODES.error : EXIT_CODES.ok;
}

/** Requests that a node is fenced at once. */
export function fenceNode(
  machine: Machine,
  node: string | undefined,
  options: OperateOptions & SureOptions,
  terminal: Terminal,
): Promise<number> | number {
  if (node === undefined) {
    terminal.err.write("systole fence: name a node, or ask for list, status, test, history or confirm\n");
    return EXIT_CODES.usage;
  }
  const risk = `this ends ${sanitize(node)} at once, with everything that runs there`;
  return (
    refuseWithoutYes(options, risk, terminal) ??
    operate(machine, { command: "fence", node }, options, terminal)
  );
}

/** Confirms by hand that a node is off. */
export function confirmFence(
  machine: Machine,
  node: string,
  options: OperateOptions & SureOptions,
  terminal: Terminal,
): Promise<number> | number {
  const risk = `if ${sanitize(node)} still runs, its groups will run twice; look at the machine first`;
  return (
    refuseWithoutYes(options, risk, terminal) ??
    operate(machine, { command: "fence-confirm", node }, options, terminal)
  );
}

/** Refuses a command without `--yes` and returns the exit code. Undefined: the command may run. */
function refuseWithoutYes({ yes }: SureOptions, risk: string, terminal: Terminal): number | undefined {
  if (yes === true) return undefined;
  terminal.err.write(`systole fence: ${risk}. Add --yes to do it.\n`);
  return EXIT_CODES.usage;
}

function fenceTable(document: FenceDocument, output: Output): string {
  switch (document.kind) {
    case "list":
      return listTable(document, output);
    case "status":
      return statusTable(document, output);
    case "test":
      return testTable(document, output);
    case "history":
      return historyTable(document, output);
  }
}

function listTable({ devices, nodes, action }: FenceDocumentOf<"list">, output: Output): string {
  if (devices.length === 0)
    return "There is no fence device, so the groups of an unreachable node are taken over without fencing.\n";
  const rows = devices.map(({ name, nodes: known, problem }) => {
    const said =
      problem === undefined ? known.join(", ") || "no node" : paint(output, "red", sanitize(problem));
    return `  ${column(name)} ${problem === undefined ? sanitize(said) : said}\n`;
  });
  const plans = nodes.map(({ node, levels, delayMs }) => {
    const order = levels.map((level) => level.join(" and ")).join(", then ");
    const delay = delayMs === 0 ? "" : `; after ${durationText(delayMs)}`;
    return wrappedText(`${column(node)} ${action} by ${order || "nothing"}${delay}`, "  ");
  });
  return [
    paint(output, "bold", `  ${column("DEVICE")} CAN FENCE\n`),
    ...rows,
    paint(output, "bold", `\n  ${column("NODE")} HOW\n`),
    ...plans,
  ].join("");
}

function statusTable({ cases, questions }: FenceDocumentOf<"status">, output: Output): string {
  if (cases.length === 0 && questions.length === 0) return "No node is to be fenced.\n";
  const open = cases.map(({ node, why, waitsFor }) =>
    [
      `${paint(output, "bold", sanitize(node))}\n`,
      wrappedText(why, "  "),
      wrappedText(`waits: ${waitsFor}`, "  "),
    ].join(""),
  );
  const asked = questions.map((node) =>
    wrappedText(
      `A person is asked: is ${node} off? ${advised`systole fence confirm ${node} --yes`} answers.`,
      "",
    ),
  );
  return [...open, ...asked].join("");
}

function testTable({ node, ok, devices }: FenceDocumentOf<"test">, output: Output): string {
  const rows = devices.map(({ device, level, lists, status, problem }) => {
    const known = lists ? `knows it, status ${status}` : "does not know it";
    const said = problem === undefined ? known : `failed (${problem})`;
    const row = wrappedText(`level ${level}: ${device} ${said}`, "  ");
    return problem === undefined ? row : paint(output, "red", row);
  });
  const verdict = ok
    ? paint(output, "green", `${sanitize(node)} can be fenced.`)
    : paint(output, "red", `${sanitize(node)} could not be fenced.`);
  const isVerified = devices.some(({ level }) =>
    devices.every((one) => one.level !== level || (one.status !== "unknown" && one.problem === undefined)),
  );
  const doubt = `A device does not report the state of ${node}, so only a real fence shows whether it works.`;
  return `${rows.join("")}${verdict}\n${ok && !isVerified ? wrappedText(doubt, "") : ""}`;
}

function historyTable({ records }: FenceDocumentOf<"history">, output: Output): string {
  if (records.length === 0) return "This node knows of no fence.\n";
  return records
    .map(({ atWallMs, node, by, ok, how, why, tookMs }) => {
      const result = ok ? paint(output, "green", "fenced") : paint(output, "red", "failed");
      const head = `${new Date(atWallMs).toISOString()} ${sanitize(node)} ${result} by ${sanitize(by)} in ${durationText(tookMs)}\n`;
      return [head, wrappedText(how, "  "), wrappedText(`why: ${why}`, "  ")].join("");
    })
    .join("");
}

function column(text: string): string {
  return sanitize(text).padEnd(18);
}
