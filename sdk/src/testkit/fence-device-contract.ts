// The contract of fence devices. Most important: a device reports success only if the node is really off.
import { type FenceAction, type FenceDevice, type FenceResult, timeLimit } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectAnswer, expectEqual, expectThat } from "./expectations.js";

/** A device that controls two running nodes, or one if it cannot control more. */
export interface FenceDeviceSubject {
  readonly device: FenceDevice;
  /** The node that cases fence. */
  readonly node: string;
  /** Another node of the device, which must not be affected. Absent: the device controls one node only. */
  readonly bystander?: string;
  /**
   * The actions that the device supports. It returns `error` for the others. Default: all. Empty for a device with which a node resets itself: if
   * that succeeds, no answer is returned.
   */
  readonly actions?: readonly FenceAction[];
  /** Finds out without the device whether a node is running. */
  readonly observe?: (node: string) => Promise<"on" | "off">;
  /** Finds out without the device how often a node was switched on. */
  readonly boots?: (node: string) => Promise<number>;
  /** From now on, the hardware or service behind the device refuses all requests. */
  readonly break?: () => Promise<void>;
  /** From now on, the hardware or service behind the device accepts requests but never answers. */
  readonly stall?: () => Promise<void>;
}

/** The names of the supported actions, and of the optional fields that the subject has. */
export function fenceDeviceOffers(subject: FenceDeviceSubject): readonly string[] {
  const parts = (["bystander", "observe", "boots", "break", "stall"] as const).filter(
    (part) => subject[part] !== undefined,
  );
  return [...(subject.actions ?? ["off", "on", "reset"]), ...parts];
}

const ACTIONS: readonly FenceAction[] = ["off", "on", "reset"];
const UNKNOWN_NODES = ["nobody-of-that-name", "", "-o reboot", "../x", "*", "nobody; off", "nobody\noff"];

function textOf(result: FenceResult): string {
  return result.ok ? "ok" : `${result.kind}: ${result.reason}`;
}

/** A call that is aborted must end soon. Any other may take as long as its case, for example to try again. */
function answerOf<Result>(
  call: (signal: AbortSignal) => Promise<Result>,
  what: string,
  aborting?: AbortSignal,
): Promise<Result> {
  if (aborting !== undefined) return expectAnswer(() => call(aborting), what);
  return expectAnswer(() => call(new AbortController().signal), what, Infinity);
}

function execute(
  { device }: FenceDeviceSubject,
  action: FenceAction,
  node: string,
  aborting?: AbortSignal,
): Promise<FenceResult> {
  return answerOf(
    (signal) => device.execute(action, node, signal),
    `${action} of ${JSON.stringify(node)}`,
    aborting,
  );
}

async function succeed(subject: FenceDeviceSubject, action: FenceAction, node = subject.node): Promise<void> {
  const result = await execute(subject, action, node);
  expectThat(result.ok, `${action} must succeed; it returned ${textOf(result)}`);
}

function expectFailure(result: FenceResult, kind: string, when: string): void {
  const fits = !result.ok && result.kind === kind;
  expectThat(fits, `${when} must return ${kind}; it returned ${textOf(result)}`);
  expectThat(!result.ok && result.reason.trim() !== "", `${when} must give a reason`);
}

function status({ device }: FenceDeviceSubject, node: string, aborting?: AbortSignal): Promise<string> {
  return answerOf((signal) => device.status(node, signal), `status of ${JSON.stringify(node)}`, aborting);
}

async function expectPower(subject: FenceDeviceSubject, node: string, power: "on" | "off", when: string) {
  expectEqual(await subject.observe?.(node), power, `state of ${node} ${when}`);
}

function nodesOf({ node, bystander }: FenceDeviceSubject): readonly string[] {
  return bystander === undefined ? [node] : [node, bystander];
}

/** State and number of boots of each node, as far as the subject can observe them. */
function observeNodes(subject: FenceDeviceSubject): Promise<readonly unknown[]> {
  const { observe, boots } = subject;
  return Promise.all(nodesOf(subject).flatMap((name) => [observe?.(name), boots?.(name)]));
}

/** Aborts during the call. */
function abortingSoon(): AbortSignal {
  return timeLimit(30);
}

export const fenceDeviceContract: readonly ContractCase<FenceDeviceSubject>[] = [
  {
    id: "lists-its-nodes",
    name: "lists the nodes that it can fence, each once",
    async run(subject) {
      const listed = await answerOf((signal) => subject.device.list(signal), "list");
      for (const name of nodesOf(subject))
        expectEqual(listed.filter((one) => one === name).length, 1, `${name} in the list`);
      expectEqual(new Set(listed).size, listed.length, "names in the list");
    },
  },
  {
    id: "off",
    name: "returns ok for off only when the node is off",
    needs: ["off", "observe"],
    async run(subject) {
      await expectPower(subject, subject.node, "on", "at the start");
      await succeed(subject, "off");
      await expectPower(subject, subject.node, "off", "as soon as off has returned ok");
    },
  },
  {
    id: "status-after-off",
    name: "does not report a node as on after it has switched the node off",
    needs: "off",
    async run(subject) {
      await succeed(subject, "off");
      const power = await status(subject, subject.node);
      expectThat(power === "off" || power === "unknown", `status after off is ${power}`);
    },
  },
  {
    id: "off-twice",
    name: "succeeds in switching off a node that is off already",
    needs: "off",
    async run(subject) {
      await succeed(subject, "off");
      await succeed(subject, "off");
    },
  },
  {
    id: "on",
    name: "switches a node on, and succeeds if the node is on already",
    needs: ["off", "on", "observe"],
    async run(subject) {
      await succeed(subject, "off");
      await succeed(subject, "on");
      await expectPower(subject, subject.node, "on", "after on");
      await succeed(subject, "on");
      await expectPower(subject, subject.node, "on", "after a second on");
    },
  },
  {
    id: "reset",
    name: "returns ok for reset only when the node has restarted",
    needs: ["reset", "boots"],
    async run(subject) {
      const before = (await subject.boots?.(subject.node)) ?? 0;
      await succeed(subject, "reset");
      const after = (await subject.boots?.(subject.node)) ?? 0;
      expectThat(after > before, `reset returned ok, but ${subject.node} has not restarted`);
    },
  },
  {
    id: "off-spares-others",
    name: "switches off only the named node",
    needs: ["off", "observe", "bystander"],
    async run(subject) {
      const { bystander = "" } = subject;
      await succeed(subject, "off");
      await expectPower(subject, bystander, "on", `after off of ${subject.node}`);
      expectThat((await status(subject, bystander)) !== "off", "status of the bystander is off");
    },
  },
  {
    id: "reset-spares-others",
    name: "resets only the named node",
    needs: ["reset", "boots", "bystander"],
    async run(subject) {
      const { bystander = "" } = subject;
      const before = await subject.boots?.(bystander);
      await succeed(subject, "reset");
      expectEqual(await subject.boots?.(bystander), before, "boots of the bystander");
    },
  },
  {
    id: "two-at-once",
    name: "switches off two nodes at the same time",
    needs: ["off", "observe", "bystander"],
    async run(subject) {
      const { node, bystander = "" } = subject;
      await Promise.all([succeed(subject, "off", node), succeed(subject, "off", bystander)]);
      for (const name of [node, bystander]) await expectPower(subject, name, "off", "after off of both");
    },
  },
  {
    id: "has-the-actions-it-says",
    name: "returns error for an action that it does not support, and does not throw",
    async run(subject) {
      const { actions = ACTIONS, node } = subject;
      for (const action of ACTIONS.filter((one) => !actions.includes(one)))
        expectFailure(await execute(subject, action, node), "error", `${action}, which it does not support,`);
      for (const action of actions.filter((one) => one !== "on")) await succeed(subject, action);
    },
  },
  {
    id: "unknown-node",
    name: "returns unknown-node for any name that it does not know, and affects no node",
    async run(subject) {
      const before = await observeNodes(subject);
      for (const unknown of UNKNOWN_NODES)
        for (const action of subject.actions ?? ACTIONS) {
          const when = `${action} of ${JSON.stringify(unknown)}`;
          expectFailure(await execute(subject, action, unknown), "unknown-node", when);
          expectEqual(await observeNodes(subject), before, `the nodes after ${when}`);
        }
    },
  },
  {
    id: "status-of-unknown",
    name: "returns the status unknown for a node that it does not know",
    async run(subject) {
      for (const unknown of UNKNOWN_NODES)
        expectEqual(await status(subject, unknown), "unknown", `status of ${JSON.stringify(unknown)}`);
    },
  },
  {
    id: "aborted",
    name: "returns timeout and does nothing when the signal has aborted before the call",
    async run(subject) {
      const before = await observeNodes(subject);
      for (const action of subject.actions ?? ACTIONS) {
        const result = await execute(subject, action, subject.node, AbortSignal.abort());
        expectFailure(result, "timeout", `an aborted ${action}`);
        expectEqual(await observeNodes(subject), before, `the nodes after an aborted ${action}`);
      }
    },
  },
  {
    id: "broken",
    name: "returns error with a reason when the hardware or service behind it refuses",
    needs: "break",
    async run(subject) {
      await subject.break?.();
      for (const action of subject.actions ?? ACTIONS)
        expectFailure(
          await execute(subject, action, subject.node),
          "error",
          `${action} with a broken device`,
        );
      expectEqual(await status(subject, subject.node), "unknown", "status with a broken device");
    },
  },
  {
    id: "stalled",
    name: "returns timeout soon after the signal aborts when the hardware or service behind it does not answer",
    needs: "stall",
    async run(subject) {
      await subject.stall?.();
      for (const action of subject.actions ?? ACTIONS) {
        const result = await execute(subject, action, subject.node, abortingSoon());
        expectFailure(result, "timeout", `${action} with a stalled device`);
      }
      expectEqual(
        await status(subject, subject.node, abortingSoon()),
        "unknown",
        "status with a stalled device",
      );
    },
  },
];
