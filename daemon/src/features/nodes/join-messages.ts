// What a joining machine and the inviting node say to each other, in this order. Either may say `failed` instead, and the node answers that with its own.
//
//   machine  hello      who it is
//   node     offer      its configuration; the cluster has not changed yet
//   machine  asks       for a plugin that it lacks, or a piece of one; as often as needed
//   machine  compares   or for the list of the files of a group
//   node     answers
//   machine  ready      it has checked that it can run it
//   node     admitted   all nodes know it and its key, and keep it in standby
//   machine  started    its daemon hears all nodes
//   node     joined     it has the files of the services, and may serve
import * as v from "valibot";
import { CopyQuestion } from "../../node/reconfigure/plugin-copies.js";

const Name = v.pipe(v.string(), v.maxLength(255));
const Key = v.pipe(v.string(), v.base64());
const NodeKeys = v.array(v.object({ node: Name, keys: v.array(Key) }));
const RelativePath = v.pipe(
  v.string(),
  v.check((path) => !path.split("/").some((part) => part === "" || part === "..")),
);
/** `isPending`: the cluster may still have the new node. */
const Failed = v.object({ say: v.literal("failed"), reason: v.string(), isPending: v.optional(v.boolean()) });

const OwnAddress = v.object({
  interface: Name,
  address: v.pipe(v.string(), v.ip()),
  prefix: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(128)),
});
export type OwnAddress = v.InferOutput<typeof OwnAddress>;

export const FromMachine = v.variant("say", [
  v.object({
    say: v.literal("hello"),
    name: Name,
    key: Key,
    addresses: v.array(OwnAddress),
    /** The addresses that the operator has named, one for each network. */
    chosen: v.array(v.pipe(v.string(), v.ip())),
    keepsFiles: v.boolean(),
    invitesNext: v.boolean(),
    /** Absent: the release of the machine is unsupported. */
    readsOverrides: v.optional(v.boolean()),
  }),
  v.object({ say: v.literal("asks"), question: CopyQuestion }),
  v.object({ say: v.literal("compares"), group: Name }),
  v.object({ say: v.literal("ready") }),
  v.object({ say: v.literal("started") }),
  Failed,
]);
export type FromMachine = v.InferOutput<typeof FromMachine>;
export type Hello = Extract<FromMachine, { say: "hello" }>;

/** What `systole join` needs. */
export const Invitation = v.object({ address: v.string(), token: v.string(), forMs: v.number() });
export type Invitation = v.InferOutput<typeof Invitation>;

export const FromNode = v.variant("say", [
  v.object({
    say: v.literal("offer"),
    systoleYaml: v.string(),
    /** Secrets and certificates that it names, by their paths below its directory, in base64. */
    files: v.record(RelativePath, v.string()),
    /** Only sent: without it a 1.2 machine would not ask for plugins. */
    givesPlugins: v.optional(v.boolean()),
    /** Absent: the release of the node is unsupported. */
    listsFiles: v.optional(v.boolean()),
    /** By resource: see `SetupCapability.brief`. */
    briefings: v.optional(v.record(v.string(), v.string())),
  }),
  v.object({ say: v.literal("answers"), answer: v.unknown() }),
  v.object({
    say: v.literal("admitted"),
    nodes: NodeKeys,
    revoked: NodeKeys,
    /** The last one of a machine with this name. The peers ignore lower ones, which a clock that is behind would give. */
    generation: v.pipe(v.number(), v.safeInteger()),
  }),
  v.object({ say: v.literal("joined"), sentences: v.array(v.string()), next: v.optional(Invitation) }),
  Failed,
]);
export type FromNode = v.InferOutput<typeof FromNode>;
export type Offer = Extract<FromNode, { say: "offer" }>;
export type Admitted = Extract<FromNode, { say: "admitted" }>;

/** What a node says to a machine that leaves: a sign of life each second, and then the result of `systole node delete`. */
export const ToLeaver = v.union([
  v.literal("working"),
  v.object({
    ok: v.boolean(),
    reason: v.string(),
    mayStillHappen: v.exactOptional(v.literal(true)),
    isCollision: v.exactOptional(v.literal(true)),
  }),
]);

/** Throws the other side's reason, unless it has said what is expected. */
export function expected<Message extends FromMachine | FromNode, Say extends Message["say"]>(
  say: Say,
  message: Message,
): Extract<Message, { say: Say }> {
  if (message.say === say) return message as Extract<Message, { say: Say }>;
  throw new Error(
    "reason" in message ? message.reason : `the other side has said ${message.say} out of turn`,
  );
}
