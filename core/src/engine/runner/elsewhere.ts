// Asks the network whether another host already uses the addresses of a group. A node that has never reached a peer does so before it takes the group:
// a cluster with two different keys, or behind a closed firewall, cannot be heard, but its addresses answer.
import { eventEffect } from "../../events/index.js";
import type { GroupSpec, OperationResult, PolicyOutput } from "../../ports/index.js";
import { LIMITS } from "../limits.js";

interface ElsewhereInit {
  readonly group: GroupSpec;
  readonly timeoutMs: number;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

export interface ElsewhereAnswer {
  readonly atMs: number;
  /** Which host uses which address, as a sentence. Undefined: no host answers. */
  readonly held: string | undefined;
  /** For several times in a row only ARP was answered, so a switch may be answering for a dead machine. */
  readonly isDoubtful?: boolean;
}

export class Elsewhere {
  /** At least one resource of the group can be looked for on the network. */
  readonly askable: boolean;
  answer: ElsewhereAnswer | undefined;
  /** Names of resources by the id of the pending question. */
  private readonly open = new Map<number, string>();
  private held: string | undefined;
  /** Answers in a row that have not shown a living host. */
  private unproven = 0;

  constructor(private readonly init: ElsewhereInit) {
    this.askable = init.group.resources.some(({ tellsElsewhere }) => tellsElsewhere === true);
  }

  /** Asks for all resources of the group, unless questions are pending or were answered recently. The last answer stays valid until the new one. */
  ask(nowMs: number): void {
    if (this.open.size > 0 || !this.askable) return;
    if (this.answer !== undefined && nowMs < this.answer.atMs + LIMITS.elsewhereAgainMs) return;
    this.held = undefined;
    const { group, timeoutMs, nextId, emit } = this.init;
    for (const { name, tellsElsewhere } of group.resources) {
      if (tellsElsewhere !== true) continue;
      const id = nextId();
      this.open.set(id, name);
      emit({ kind: "agent.run", id, resource: name, action: "elsewhere", timeoutMs, needsProof: true });
    }
  }

  isAsking(): boolean {
    return this.open.size > 0;
  }

  /** Returns whether the question was one of this group. A question that fails does not prevent a start. */
  report(id: number, result: OperationResult, nowMs: number): boolean {
    const resource = this.open.get(id);
    if (resource === undefined) return false;
    this.open.delete(id);
    if (result.ok && result.state === "running") {
      this.held ??= result.reason ?? `another host answers for ${resource}`;
      if (result.isProven !== false) this.unproven = -1;
    }
    if (this.open.size > 0) return true;
    const { held } = this;
    this.unproven = held === undefined ? 0 : this.unproven + 1;
    if (held !== this.answer?.held) {
      const { key } = this.init.group;
      if (held === undefined) this.init.emit(eventEffect("group.elsewhere-gone", { group: key }));
      else this.init.emit(eventEffect("group.elsewhere", { group: key, why: held }));
    }
    this.answer = { atMs: nowMs, held, isDoubtful: this.unproven >= LIMITS.unprovenAnswers };
    return true;
  }
}

/** For a group without addresses, the answer for the other groups counts: a host that runs those probably runs this one too. */
export function answerOfOtherGroups(all: readonly Elsewhere[], nowMs: number): ElsewhereAnswer | undefined {
  const answers = all.filter(({ askable }) => askable).map(({ answer }) => answer);
  const held = answers.find((answer) => answer?.held !== undefined);
  return held ?? (answers.includes(undefined) ? undefined : { atMs: nowMs, held: undefined });
}
