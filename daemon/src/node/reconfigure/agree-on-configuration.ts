// `systole apply`, in two phases as in two-phase commit: every living node checks the new systole.yaml and reserves itself for it, and only if all
// accept is it committed to the cluster record. Each node then applies what the record has, also one that was away.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { asciiJson, type ClusterModel, everyNodeBut, firstOnes, tooLongFor } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { textField, textMessage, type Logger, type Message, parsedJson, waitFor } from "@systole/core/ports";
import { timeLimit } from "@systole/sdk";
import * as v from "valibot";
import { errorsAmong, sentenceOf } from "../config/problem.js";
import type { Answer, ClusterHandle } from "../control/cluster-handle.js";
import type { ClusterStatus } from "../status/status-document.js";
import { obstaclesInCluster, type Change, type Examined } from "./configuration-change.js";
import type { Checked, RunningConfiguration } from "./running-configuration.js";

/** Time limit for a node to examine the configuration with all its plugins. A timeout counts as a refusal. */
const CHECK_MS = 30_000;
/** A node gets one more second for so many characters, which must travel to it. */
const CHARACTERS_PER_SECOND = 100_000;
/** A node's reservation for one configuration expires after this time if no `done` arrives. */
const PROMISE_MS = 180_000;

/** How often a node begins to check the agreed configuration if no check finishes, and the pause between two attempts. */
const FOLLOW_ATTEMPTS = 10;
const FOLLOW_PAUSE_MS = 2000;

/** The messages by which nodes check a configuration together. */
const TYPE = "systole_check";
/** Sentences of one answer, and characters of each: they fit into one message with room to spare. */
const MAX_PROBLEMS = 20;
const MAX_SENTENCE = 1000;
const Ask = v.pipe(v.string(), v.minLength(1), v.maxLength(100));

const Word = v.variant("say", [
  /** Can this node run with it? Until `done`, or for `PROMISE_MS`, the node refuses any other one. */
  v.object({ say: v.literal("check"), ask: Ask, text: v.string() }),
  v.object({
    say: v.literal("checked"),
    ask: Ask,
    problems: v.pipe(v.array(v.pipe(v.string(), v.maxLength(MAX_SENTENCE))), v.maxLength(MAX_PROBLEMS)),
    remark: v.optional(v.pipe(v.string(), v.maxLength(MAX_SENTENCE))),
  }),
  v.object({ say: v.literal("done"), ask: Ask }),
]);
type CheckWord = v.InferOutput<typeof Word>;

function checkMessage(word: CheckWord): Message {
  return textMessage({ t: TYPE, word: asciiJson(word) });
}

/** Undefined: another message, or an invalid one. */
function readCheckWord(message: Message): CheckWord | undefined {
  if (textField(message, "t") !== TYPE) return undefined;
  const parsed = v.safeParse(Word, parsedJson(textField(message, "word") ?? ""));
  return parsed.success ? parsed.output : undefined;
}

function problemTexts(problems: readonly string[]): string[] {
  return problems.slice(0, MAX_PROBLEMS).map((problem) => problem.slice(0, MAX_SENTENCE));
}

interface AgreementInit {
  readonly handle: ClusterHandle;
  readonly configuration: RunningConfiguration;
  readonly log: Logger;
}

const BY_HAND = "copy the files to every node, and run `systole reload` on each";
const IN_HA_CF = "the configuration is in ha.cf, which the nodes cannot share";
const BY_CRC = "anybody can forge frames with crc, so no configuration is accepted from other nodes";

const Crc = v.object({ method: v.literal("crc") });
const Keys = v.object({ keys: v.array(v.unknown()) });

function hasCrcKey({ plugins }: ClusterModel): boolean {
  const signing = plugins.find(({ use }) => use === "auth-classic")?.with;
  return v.is(Keys, signing) && signing.keys.some((key) => v.is(Crc, key));
}

export class Agreement {
  private readonly joint: JointCheck;
  /** The agreed configuration that this node follows. */
  private followed: string | undefined;

  constructor(private readonly init: AgreementInit) {
    const { handle, configuration } = init;
    const check = async (text: string): Promise<Checked> => {
      const refusal = this.refusal();
      return refusal === undefined ? configuration.check(text) : { problems: [refusal] };
    };
    this.joint = new JointCheck({ handle, check });
    handle.onAgreed(() => void this.follow());
    void this.follow();
  }

  /** What all nodes have agreed on; undefined: nothing yet. */
  get agreed(): string | undefined {
    return this.isPossible ? this.recorded() : undefined;
  }

  /** This node accepts a configuration from its peers. */
  get isPossible(): boolean {
    return this.refusal() === undefined;
  }

  /** The nodes share one systole.yaml. Under the home rule they do so only from the first `apply` on. */
  get isWhole(): boolean {
    const { handle, configuration } = this.init;
    const isShared = configuration.model.placement !== undefined || this.agreed !== undefined;
    return isShared && handle.status().policy.record !== undefined && configuration.isWhole;
  }

  private recorded(): string | undefined {
    const { record, suspended } = this.init.handle.status().policy;
    return (record ?? suspended?.record)?.configuration;
  }

  /** A configuration names programs that run as root. The key in heartbeat's files never allowed a peer that, and crc is no key. */
  private refusal(): string | undefined {
    const { isWhole, model } = this.init.configuration;
    if (!isWhole) return IN_HA_CF;
    return model.placement === undefined && hasCrcKey(model) ? BY_CRC : undefined;
  }

  /** Resolves when every living node has applied it, or with the reason why no node was changed. */
  async apply(examined: Examined, signal: AbortSignal): Promise<Answer> {
    const { handle, configuration } = this.init;
    const { record, suspended } = handle.status().policy;
    const unshared =
      record === undefined ? (suspended?.why ?? "the policy has no cluster record") : undefined;
    const refusal = this.refusal() ?? unshared;
    if (refusal !== undefined)
      return { ok: false, reason: this.agreed === undefined ? `${refusal}; ${BY_HAND}` : refusal };
    const { settingsPath, problems, change } = examined;
    const errors =
      change === undefined
        ? errorsAmong(problems)
        : [...change.needsRestart, ...obstaclesInCluster(examined, configuration.model, handle)];
    if (change === undefined || errors.length > 0)
      return { ok: false, reason: `nothing was changed: ${errors.map(sentenceOf).join("; ")}` };
    const { systoleYamlText: text } = change.next;
    if (text === undefined || !settingsPath.endsWith(".yaml"))
      return { ok: false, reason: `${IN_HA_CF}; ${BY_HAND}` };
    const tooLong = tooLongFor(handle.status().nodes.find(({ older }) => older)?.name, text);
    if (tooLong !== undefined) return { ok: false, reason: `nothing was changed: ${tooLong}` };
    const members = configuration.model.nodes.filter((name) => change.next.model.nodes.includes(name));
    const request = { kind: "record", change: { kind: "configuration", text } } as const;
    const answer = await this.joint.agreed(text, async (remarks) => {
      const recorded = await handle.request(request, signal);
      if (!recorded.ok) return recorded;
      await waitFor(configuration.settled(), { signal });
      const { ok, reason } = this.outcome(change, members);
      return { ...recorded, ok, reason: [reason, ...firstOnes(remarks)].join("; ") };
    });
    if ("ok" in answer) return answer;
    return { ok: false, reason: `nothing was changed on any node: ${answer.join("; ")}` };
  }

  /** The result when the cluster is stable again: a group that does not run now will not start by itself. */
  private outcome({ groups, rules }: Change, members: readonly string[]): Answer {
    const changed = groups.filter(({ kind }) => kind !== "removed").map(({ group }) => group);
    const status = this.init.handle.status();
    const uses = `${everyNodeBut(unheardNodes(status, members))} uses the new configuration`;
    const down = status.policy.groups.filter(
      ({ key, copyOf, state, disabledBy }) =>
        (copyOf ?? disabledBy) === undefined && changed.includes(key) && state !== "started",
    );
    if (down.length > 0) {
      const why = firstOnes(down.map(({ key, why: reason }) => `${key} does not run: ${reason}`)).join("; ");
      return { ok: false, reason: `${uses}, but ${why}` };
    }
    const told = groups.map(({ group, kind }) => `${group} ${kind}`);
    const what = [...firstOnes(told), ...(rules === undefined ? [] : [rules])].join(", ");
    return { ok: true, reason: `${uses}${what === "" ? "" : `: ${what}`}` };
  }

  /** A node that cannot run with the agreed configuration stops its groups and leaves the cluster. One that is too busy to check it tries again. */
  private async follow(): Promise<void> {
    const { handle, configuration, log } = this.init;
    const agreed = this.recorded();
    if (agreed === undefined || agreed === this.followed) return;
    this.followed = agreed;
    // This node keeps its own configuration. Its engine starts no group before it has an answer.
    if (!this.isPossible)
      return handle
        .reconfigure(configuration.model, agreed)
        .catch((error: unknown) => log.error("daemon.configuration.kept", { reason: errorText(error) }));
    let answer = await configuration.follow(handle, agreed);
    for (let attempt = 1; answer.mayStillHappen === true && attempt < FOLLOW_ATTEMPTS; attempt += 1) {
      log.warn("daemon.configuration.unchecked", { reason: answer.reason, attempt });
      await sleep(FOLLOW_PAUSE_MS, undefined, { ref: false });
      if (agreed !== this.followed) return;
      answer = await configuration.follow(handle, agreed);
    }
    if (answer.ok) return;
    const advice =
      "this node leaves the cluster; correct the problem on this machine, or run `systole apply` with another file on another node, and start the daemon again";
    log.error("daemon.configuration.unusable", { reason: answer.reason, advice });
    await handle.stop();
  }
}

/** Those of `names` that this node does not hear. */
export function unheardNodes({ nodes }: ClusterStatus, names: readonly string[]): readonly string[] {
  const heard = nodes.filter(({ state }) => state === "up" || state === "active").map(({ name }) => name);
  return names.filter((name) => !heard.includes(name));
}

interface JointCheckInit {
  readonly handle: Pick<ClusterHandle, "access" | "status">;
  readonly check: (text: string) => Promise<Checked>;
  readonly nowMs?: () => number;
}

interface Promised {
  readonly ask: string;
  readonly by: string;
  readonly untilMs: number;
}

/** A round of questions that is not complete: the nodes that have not answered, and the problems of the others. */
interface Open {
  readonly ask: string;
  readonly missing: Set<string>;
  readonly problems: string[];
  readonly complete: () => void;
}

/**
 * The prepare phase: every living node checks a configuration on its own machine. The coordinator is asked first and holds one reservation at a time,
 * so of two operators who apply at once, one succeeds and the other is refused.
 */
export class JointCheck {
  private promised: Promised | undefined;
  private open: Open | undefined;
  /** An operator's request on this node is being checked. */
  private isAsking = false;
  /** The remarks of the nodes about that request. */
  private remarks: string[] = [];
  private readonly nowMs: () => number;

  constructor(private readonly init: JointCheckInit) {
    this.nowMs = init.nowMs ?? (() => performance.now());
    const { access } = init.handle;
    access.watch((happening) => {
      if (happening.kind === "node.changed" && happening.to === "dead") this.lost(happening.node);
      if (happening.kind !== "message.heard") return;
      const { from, message } = happening;
      const word = readCheckWord(message);
      if (word?.say === "done" && this.promised?.ask === word.ask) this.promised = undefined;
      if (word?.say === "checked") this.answered(from, word.ask, word);
      if (word?.say === "check")
        void this.answer(word.ask, from, word.text).then(({ problems, remark }) =>
          access.send(
            checkMessage({
              say: "checked",
              ask: word.ask,
              problems: problemTexts(problems),
              remark: remark?.slice(0, MAX_SENTENCE),
            }),
            from,
          ),
        );
    });
  }

  /**
   * Runs `then` with their remarks when every living node can run with `text`; no other configuration is accepted meanwhile. Otherwise returns the problems, each
   * with its node.
   */
  async agreed<Value>(
    text: string,
    then: (remarks: readonly string[]) => Promise<Value>,
  ): Promise<Value | readonly string[]> {
    const { self, policy, nodes } = this.init.handle.status();
    const living = nodes
      .filter(({ kind, state }) => kind === "normal" && state !== "dead")
      .map(({ name }) => name);
    const first = policy.coordinator;
    if (first === undefined)
      return [
        "the cluster has no coordinator now, which must check the configuration; `systole status` shows the reason",
      ];
    if (this.isAsking) return [busy(self)];
    this.isAsking = true;
    this.remarks = [];
    const ask = randomUUID();
    try {
      for (const round of [[first], living.filter((name) => name !== first)]) {
        const problems = await this.round(ask, text, round, self);
        if (problems.length > 0) return problems;
      }
      return await then(this.remarks.toSorted());
    } finally {
      this.isAsking = false;
      if (this.promised?.ask === ask) this.promised = undefined;
      this.init.handle.access.send(checkMessage({ say: "done", ask }));
    }
  }

  private async round(
    ask: string,
    text: string,
    nodes: readonly string[],
    self: string,
  ): Promise<readonly string[]> {
    const others = nodes.filter((name) => name !== self);
    const lost = this.init.handle.status().nodes.filter(({ state }) => state === "dead");
    const [gone] = others.filter((name) => lost.some((node) => node.name === name));
    if (gone !== undefined) return [`${gone}: ${SILENT}`];
    const answers = this.answersOf(
      ask,
      others,
      CHECK_MS + 1000 * Math.floor(text.length / CHARACTERS_PER_SECOND),
    );
    for (const name of others) this.init.handle.access.send(checkMessage({ say: "check", ask, text }), name);
    const own = nodes.includes(self) ? this.noted(self, await this.answer(ask, self, text)) : [];
    return [...own, ...(await answers)];
  }

  /** Keeps the node's remark, and returns its problems. */
  private noted(node: string, { problems, remark }: Checked): readonly string[] {
    if (remark !== undefined) this.remarks.push(`${node}: ${remark}`);
    return problems.map((problem) => `${node}: ${problem}`);
  }

  private answersOf(ask: string, nodes: readonly string[], withinMs: number): Promise<readonly string[]> {
    const missing = new Set(nodes);
    const problems: string[] = [];
    if (missing.size === 0) return Promise.resolve([]);
    return new Promise((resolve) => {
      const complete = (): void => {
        this.open = undefined;
        const seconds = withinMs / 1000;
        resolve([...problems, ...[...missing].map((name) => `${name}: no answer within ${seconds} s`)]);
      };
      this.open = { ask, missing, problems, complete };
      timeLimit(withinMs).addEventListener("abort", () => {
        if (this.open?.ask === ask && this.open.missing === missing) complete();
      });
    });
  }

  private answered(from: string, ask: string, checked: Checked): void {
    const { open } = this;
    if (open?.ask !== ask || !open.missing.delete(from)) return;
    open.problems.push(...this.noted(from, checked));
    if (open.missing.size === 0) open.complete();
  }

  private lost(node: string): void {
    if (this.promised?.by === node) this.promised = undefined;
    const { open } = this;
    if (open !== undefined && open.missing.has(node)) this.answered(node, open.ask, { problems: [SILENT] });
  }

  private async answer(ask: string, by: string, text: string): Promise<Checked> {
    const { promised } = this;
    // A node asks for one configuration at a time, so an earlier reservation is that of a daemon that has been replaced.
    if (promised !== undefined && promised.by !== by && this.nowMs() < promised.untilMs)
      return { problems: [busy(promised.by)] };
    this.promised = { ask, by, untilMs: this.nowMs() + PROMISE_MS };
    const checked = await this.init.check(text);
    if (checked.problems.length > 0 && this.promised?.ask === ask) this.promised = undefined;
    return checked;
  }
}

const SILENT = "the node fell silent during the check";

function busy(node: string): string {
  return `${node} is applying another configuration; check its result, and try again`;
}
