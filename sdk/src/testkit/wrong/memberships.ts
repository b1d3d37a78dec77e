// Intentionally wrong membership protocols, for the tests of the contract. Each is a correct protocol with changed inputs, outputs or methods.
import {
  textField,
  type Membership,
  type MembershipInit,
  type MembershipInput,
  type MembershipMachine,
  type MembershipOutput,
  type Message,
} from "@systole/core/ports";
import type { MembershipSubject } from "../membership-contract.js";
import { TIMINGS } from "../membership-cluster.js";
import type { ContractTrial, WrongSubject } from "./contract-trial.js";

/** How a wrong protocol differs from the correct one. */
interface Change {
  readonly init?: (init: MembershipInit) => MembershipInit;
  /** Returns undefined if the protocol must not receive the input. */
  readonly input?: (input: MembershipInput, machine: MembershipMachine) => MembershipInput | undefined;
  readonly output?: (
    outputs: readonly MembershipOutput[],
    input: MembershipInput,
  ) => readonly MembershipOutput[];
  /** Returns the methods that replace those of the correct protocol. */
  readonly machine?: (machine: MembershipMachine) => Partial<MembershipMachine>;
}

function changed(right: Membership, change: Change): Membership {
  return {
    create(init) {
      const machine = right.create(change.init?.(init) ?? init);
      return {
        step(input, nowMs, wallMs) {
          const received = change.input === undefined ? input : change.input(input, machine);
          const outputs = received === undefined ? [] : machine.step(received, nowMs, wallMs);
          return change.output?.(outputs, input) ?? outputs;
        },
        deadline: () => machine.deadline(),
        view: () => machine.view(),
        snapshot: () => machine.snapshot(),
        ...change.machine?.(machine),
      };
    },
  };
}

const without = (kind: MembershipOutput["kind"]) => (outputs: readonly MembershipOutput[]) =>
  outputs.filter((output) => output.kind !== kind);
const timedBy = (factor: number) => (init: MembershipInit) => ({
  ...init,
  timings: { ...init.timings, deadMs: TIMINGS.deadMs * factor },
});

let calls = 0;
const ignoreAfterDeath = (input: MembershipInput, machine: MembershipMachine) =>
  input.kind === "message.received" && machine.view().some(({ state }) => state === "dead")
    ? undefined
    : input;
const ignoreLeave = (input: MembershipInput) => (input.kind === "leave" ? undefined : input);
const throwOnEmptyMessage = (input: MembershipInput) => {
  if (input.kind === "message.received" && input.message.fields.length === 0)
    throw new TypeError("no fields");
  return input;
};

/** Whether the message requests lost messages again. Only valid for the correct protocol of this test. */
const isRequest = (message: Message) => textField(message, "t") === "NS_rexmit";

/** Each entry: the mistake in words, the change, and the ids of the cases that must fail. */
const CHANGES: readonly (readonly [string, Change, ...string[]])[] = [
  [
    "returns different outputs for the same inputs",
    {
      output: (outputs) => (
        (calls += 1),
        [...outputs, { kind: "event", event: { name: "dice", level: "info", fields: { rolls: calls } } }]
      ),
    },
    "same-in-same-out",
  ],
  [
    "ignores all messages",
    { input: (input) => (input.kind === "message.received" ? undefined : input) },
    "finds-the-others",
  ],
  [
    "lists nodes in another order",
    { machine: (machine) => ({ view: () => machine.view().toReversed() }) },
    "lists-in-order",
  ],
  [
    "reports changes when nothing has changed",
    {
      output: (outputs, input) =>
        input.kind === "tick"
          ? [
              ...outputs,
              { kind: "node.changed", node: "cluster1", from: "active", to: "active", reason: "still there" },
            ]
          : outputs,
    },
    "rests",
  ],
  [
    "sends too few heartbeats",
    { init: (init) => ({ ...init, timings: { ...init.timings, keepaliveMs: 2 * TIMINGS.keepaliveMs } }) },
    "keeps-the-pulse",
  ],
  ["reports a dead node too late", { init: timedBy(3) }, "notices-death"],
  ["reports a dead node too early", { init: timedBy(0.4) }, "notices-death"],
  ["does not report dead links", { output: without("link.changed") }, "notices-dead-link"],
  ["does not accept a node again", { input: ignoreAfterDeath }, "takes-back"],
  ["continues to send after leaving", { input: ignoreLeave }, "leaves"],
  [
    "delivers messages twice",
    {
      output: (outputs) =>
        outputs.flatMap((one): readonly MembershipOutput[] =>
          one.kind === "message.delivered" ? [one, one] : [one],
        ),
    },
    "delivers-once",
  ],
  [
    "delivers its own messages",
    {
      output: (outputs, input) =>
        input.kind === "message.send"
          ? [...outputs, { kind: "message.delivered", from: "master", message: input.message }]
          : outputs,
    },
    "delivers-once",
  ],
  [
    "does not request lost messages",
    { output: (outputs) => outputs.filter((one) => one.kind !== "message.send" || !isRequest(one.message)) },
    "delivers-despite-loss",
  ],
  [
    "sends messages for one node to all nodes",
    {
      input: (input) =>
        input.kind === "message.send" ? { kind: "message.send", message: input.message } : input,
    },
    "delivers-to-whom",
  ],
  [
    "does not publish fields",
    { input: (input) => (input.kind === "publish" ? undefined : input) },
    "publishes",
  ],
  [
    "accepts nodes that are not configured",
    { init: (init) => ({ ...init, autoJoin: "any" }) },
    "keeps-strangers-out",
  ],
  [
    "sends messages that are too long",
    { init: ({ fits: _fits, ...init }) => init },
    "refuses-what-does-not-fit",
  ],
  [
    "does not answer requests to change the list of nodes",
    { output: without("nodes.edited") },
    "answers-edits",
  ],
  ["throws an error on a message without fields", { input: throwOnEmptyMessage }, "survives-garbage"],
  [
    "has a snapshot that is not JSON",
    { machine: () => ({ snapshot: () => ({ version: 1, uuid: new Uint8Array(16) }) }) },
    "snapshot-is-json",
  ],
  [
    "has a deadline that does not advance",
    { machine: () => ({ deadline: () => 0 }) },
    "finds-the-others",
    "rests",
  ],
  ["changes its input", { input: (input) => Object.assign(input, { seen: true }) }, "finds-the-others"],
];

/** `right`: a correct membership protocol, because the SDK itself contains none. */
export function memberships(right: Membership): ContractTrial<MembershipSubject> {
  const wrong = CHANGES.map(([name, twist, ...caughtBy]): WrongSubject<MembershipSubject> => {
    const membership = changed(right, twist);
    return { name, source: { open: () => ({ membership }) }, caughtBy };
  });
  return { right: { open: () => ({ membership: right }) }, wrong };
}
