// The first phase of `systole apply`: every living node checks a configuration on its own machine.
import { asciiJson } from "@systole/core";
import { type MemberChange, type Message, parsedJson, textField, textMessage } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { timeLimit, pause } from "../../kit/time.js";
import { Author } from "../control/author.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import type { Origin } from "./change-log.js";
import type { Checked } from "./running-configuration.js";

/** Time limit for a node to examine the configuration with all its plugins. A timeout counts as a refusal. */
const CHECK_MS = 30_000;
/** A node gets one more second for so many characters, which must travel to it. */
const CHARACTERS_PER_SECOND = 100_000;
/** A node's reservation for one configuration expires after this time if no `done` arrives. */
const PROMISE_MS = 180_000;

/** How long a node gets to hear this one at its new address, and the pause between two looks. */
const REACH = { withinMs: 15_000, everyMs: 100 } as const;

/** The messages by which nodes check a configuration together. */
const TYPE = "systole_check";
/** Sentences of one answer, and characters of each: they fit into one message with room to spare. */
const MAX_PROBLEMS = 20;
const MAX_SENTENCE = 1000;
const Ask = v.pipe(v.string(), v.minLength(1), v.maxLength(100));

/** The change is undone if it fails. `groups`: as in `ChangeOnTrial`. */
const Trial = v.object({ id: Ask, groups: v.optional(v.pipe(v.array(v.string()), v.readonly())) });
export type Trial = v.InferOutput<typeof Trial>;

const Word = v.variant("say", [
  /** Can this node run with it? Until `done`, or for `PROMISE_MS`, the node refuses any other one. */
  v.object({
    say: v.literal("check"),
    ask: Ask,
    text: v.string(),
    joining: v.optional(v.string()),
    author: v.optional(Author),
    force: v.optional(v.boolean()),
    trial: v.optional(Trial),
  }),
  v.object({
    say: v.literal("checked"),
    ask: Ask,
    problems: v.pipe(v.array(v.pipe(v.string(), v.maxLength(MAX_SENTENCE))), v.maxLength(MAX_PROBLEMS)),
    remark: v.optional(v.pipe(v.string(), v.maxLength(MAX_SENTENCE))),
    /** Only sent: without it a 1.2 peer would not record the whole configuration. */
    followsWhole: v.optional(v.boolean()),
  }),
  v.object({ say: v.literal("done"), ask: Ask }),
]);
type CheckWord = v.InferOutput<typeof Word>;
type Question = Extract<CheckWord, { say: "check" }>;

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

export interface Accepted extends Pick<Question, "text" | "author" | "trial"> {
  /** The node that has asked. */
  readonly by: string;
  /** Ends the reservation, which a daemon that has died cannot do. */
  readonly release: () => void;
}

export interface JointCheckInit {
  readonly handle: Pick<ClusterHandle, "access" | "status" | "sendAlsoTo">;
  readonly check: (
    text: string,
    joining: string | undefined,
    origin: Origin,
    force: boolean,
  ) => Promise<Checked>;
  /** As `Deputy.isTrying`. */
  readonly isTrying?: (text: string) => boolean;
  /** This node has accepted a configuration, and the node that asks still waits for the answer. */
  readonly accepted?: (accepted: Accepted) => void;
}

export interface JointResult {
  readonly remarks: readonly string[];
  readonly asked: readonly string[];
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
  /** The addresses to which `reachNewAddresses` has sent frames. */
  readonly redirected = new Set<string>();
  /** An operator's request on this node is being checked. */
  private isAsking = false;
  /** The remarks of the nodes about that request. */
  private remarks: string[] = [];

  constructor(
    private readonly machine: Machine,
    private readonly init: JointCheckInit,
  ) {
    const { access } = init.handle;
    access.watch((happening) => {
      if (happening.kind === "node.changed" && happening.to === "dead") this.lost(happening.node);
      if (happening.kind !== "message.heard") return;
      const { from, message } = happening;
      const word = readCheckWord(message);
      if (word?.say === "done") this.release(word.ask);
      if (word?.say === "checked") this.answered(from, word.ask, word);
      if (word?.say === "check")
        void this.answer(word, from).then(({ problems, remark }) =>
          access.send(
            checkMessage({
              say: "checked",
              ask: word.ask,
              problems: problemTexts(problems),
              followsWhole: true,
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
    then: (result: JointResult) => Promise<Value>,
    { join, force, delete: gone = [] }: MemberChange = {},
    how: Pick<Question, "author" | "force" | "trial"> = {},
  ): Promise<Value | readonly string[]> {
    if (this.init.handle.status().sendsFrom?.size) await this.reachNewAddresses(text);
    const { self, policy, nodes } = this.init.handle.status();
    const living = nodes
      .filter(
        ({ kind, state, name }) =>
          kind === "normal" && state !== "dead" && ![join?.node, ...gone].includes(name),
      )
      .map(({ name }) => name);
    const coordinator = gone.includes(policy.coordinator ?? "") ? living.toSorted()[0] : policy.coordinator;
    const first = coordinator ?? (force === true ? self : undefined);
    if (first === undefined) return [NO_COORDINATOR];
    if (this.isAsking) return [applyingText(self)];
    this.isAsking = true;
    this.remarks = [];
    const ask = randomUuid(this.machine.system);
    try {
      for (const round of [[first], living.filter((name) => name !== first)]) {
        const problems = await this.round(
          { say: "check", ask, text, joining: join?.node, ...how },
          round,
          self,
        );
        if (problems.length > 0) return problems;
      }
      return await then({ remarks: this.remarks.toSorted(), asked: living });
    } finally {
      this.isAsking = false;
      this.release(ask);
      this.init.handle.access.send(checkMessage({ say: "done", ask }));
    }
  }

  /**
   * A node whose address `text` corrects is heard, but hears no question. The source of a frame can be forged, so frames go there only now that an
   * operator has named it too.
   */
  private async reachNewAddresses(text: string): Promise<void> {
    const { handle } = this.init;
    const listed = (await import("./edit-systole-yaml.js")).addressesIn(text);
    const unreached = (): readonly (readonly [string, string])[] =>
      [...(handle.status().sendsFrom ?? [])].filter(([node, address]) => listed.get(node)?.includes(address));
    for (const [node, address] of unreached()) {
      handle.sendAlsoTo?.(node, address);
      this.redirected.add(address);
    }
    const limit = timeLimit(this.machine.clock, REACH.withinMs);
    while (unreached().length > 0 && !limit.aborted) await pause(this.machine.clock, REACH.everyMs, limit);
  }

  private async round(
    question: Question,
    nodes: readonly string[],
    self: string,
  ): Promise<readonly string[]> {
    const { ask, text } = question;
    const others = nodes.filter((name) => name !== self);
    const lost = this.init.handle.status().nodes.filter(({ state }) => state === "dead");
    const [gone] = others.filter((name) => lost.some((node) => node.name === name));
    if (gone !== undefined) return [`${gone}: ${SILENT}`];
    const answers = this.answersOf(
      ask,
      others,
      CHECK_MS + 1000 * Math.floor(text.length / CHARACTERS_PER_SECOND),
    );
    for (const name of others) this.init.handle.access.send(checkMessage(question), name);
    const own = nodes.includes(self) ? this.noted(self, await this.answer(question, self)) : [];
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
      timeLimit(this.machine.clock, withinMs).addEventListener("abort", () => {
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

  private async answer(question: Question, by: string): Promise<Checked> {
    const { ask, text, joining, author, force = false } = question;
    const { promised } = this;
    // A node asks for one configuration at a time, so an earlier reservation is that of a daemon that has been replaced.
    if (promised !== undefined && promised.by !== by && this.machine.clock.nowMs() < promised.untilMs)
      return { problems: [applyingText(promised.by)] };
    if (joining === undefined && this.init.isTrying?.(text) === true)
      return { problems: [applyingText("the cluster")] };
    this.promised = { ask, by, untilMs: this.machine.clock.nowMs() + PROMISE_MS };
    const step = ask.slice(0, 8);
    const checked = await this.init.check(text, joining, { id: step, step, ...author, node: by }, force);
    if (checked.problems.length > 0) this.release(ask);
    if (this.promised?.ask === ask)
      this.init.accepted?.({ ...question, by, release: () => this.release(ask) });
    return checked;
  }

  private release(ask: string): void {
    if (this.promised?.ask === ask) this.promised = undefined;
  }
}

const APPLYING = "is applying another configuration";

/** Whether a refusal is due to another change. 1.2 uses the same words. */
export const isCollision = (reason: string): boolean =>
  reason.includes(APPLYING) || reason.includes("another configuration was applied meanwhile");

const SILENT = "the node fell silent during the check";

const NO_COORDINATOR =
  "the cluster has no coordinator now, which must check the configuration; `systole status` shows the reason";

/** Whether a refusal is due to another change, or to a node that was lost or replaced. */
export const mayPass = ({ reason }: { readonly reason: string }): boolean =>
  reason.startsWith("nothing was changed") &&
  (isCollision(reason) ||
    [SILENT, NO_COORDINATOR, "no answer within"].some((words) => reason.includes(words)));

export function applyingText(node: string): string {
  return `${node} ${APPLYING}; check its result, and try again`;
}
