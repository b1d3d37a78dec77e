// Converts Pacemaker's location, colocation and order constraints. Rules about node names and fixed attributes are evaluated here, once.
import { MUST_SCORE } from "@systole/core/ports";
import { parseBoolean } from "../../config/config-file.js";
import { unlessEmpty, type DraftConstraint } from "../draft.js";
import { Unreadable, type Statement } from "../statement.js";
import type { CibGroup, CibResources } from "./cib-resources.js";
import { addScores, parseScore, roleOf, type NodeAttributes } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";

/** A resource that a constraint names, with its role or action. */
interface Side {
  readonly id: string;
  readonly detail: string | undefined;
}
/** The resource that is placed or started first, and the one that depends on it. */
type Pair = readonly [Side, Side];

const MAX_IN_SETS = 200;

export class Constraints {
  private readonly written = new Set<string>();

  constructor(
    private readonly files: PacemakerFiles,
    private readonly resources: CibResources,
    private readonly nodes: NodeAttributes,
  ) {}

  /** Adds the groups with their preferences, and the constraints between them. */
  convert(): void {
    const { cib, properties, draft } = this.files;
    for (const element of cib.all("rsc_location")) this.location(element);
    for (const element of cib.all("rsc_colocation")) this.colocation(element);
    for (const element of cib.all("rsc_order"))
      for (const pair of this.pairsOf(element, false)) this.order(element, pair);
    const otherwise = properties.flag("symmetric-cluster") === false ? -MUST_SCORE : 0;
    const disabled = new Set<string>();
    for (const { name, resources, keys, scores, promotionScores, isStopped } of new Set(
      this.resources.groups.values(),
    )) {
      const all = [...this.nodes.keys()].map(
        (node) => [node, addScores(scores.get(node) ?? otherwise, promotionScores.get(node) ?? 0)] as const,
      );
      const never = all.filter(([, score]) => score === -MUST_SCORE).map(([node]) => node);
      const prefer = new Map(all.filter(([, score]) => score !== 0 && score > -MUST_SCORE));
      draft.groups.set(name, { resources, prefer: unlessEmpty(prefer), never: unlessEmpty(never), ...keys });
      if (isStopped || never.length === all.length) disabled.add(name);
    }
    draft.disable(disabled);
  }

  private groupOf(id: string, element: Statement): CibGroup | undefined {
    const { groups, devices } = this.resources;
    if (groups.has(id)) return groups.get(id);
    const isDevice = devices.some((device) =>
      [device.element, ...device.containers].some(({ first }) => first === id),
    );
    if (isDevice && element.peek("resource_set") === undefined)
      return element.report("Fence devices are not placed: every node can use them.", true);
    this.files.draft.todo(
      "This constraint names a pattern, a tag, a template, or a resource that was left out, and that part does not apply. Write it for each group, with `prefer`, `never` or `constraints`.",
      element,
    );
    element.takeWhole();
    return undefined;
  }

  private location(element: Statement): void {
    const sets = element.all("resource_set");
    const role = element.value("role") ?? element.value("rsc-role");
    const sides =
      sets.length > 0
        ? sets.flatMap((set) => sidesOf(set, "role"))
        : [{ id: element.value("rsc") ?? "", detail: role }];
    if (element.first.startsWith("cli-"))
      this.files.draft.todo(
        "This remains from a move or ban by an operator. If it was not meant to last, remove it from `prefer` or `never`.",
        element,
      );
    for (const { id, detail = role } of sides) {
      const group = this.groupOf(id, element);
      if (group === undefined) continue;
      for (const part of unlessEmpty(element.all("rule")) ?? [element])
        this.addLocation(group, part, roleOf(part.value("role") ?? detail));
    }
  }

  private addLocation(group: CibGroup, part: Statement, role: string): void {
    const found = part.key === "rule" ? this.ruleScores(part) : this.nodeScore(part);
    const scores = role === "promoted" ? group.promotionScores : group.scores;
    if (
      role === "promoted" &&
      (group.keys["promotable"] === undefined || found.some(([, score]) => score < 0))
    )
      part.report(
        "A node cannot be excluded from promotion alone. Write `never` in a group that is `together` with the promoted copy.",
      );
    else for (const [node, score] of found) scores.set(node, addScores(scores.get(node) ?? 0, score));
  }

  private nodeScore(element: Statement): readonly (readonly [string, number])[] {
    const node = element.value("node")?.toLowerCase() ?? "";
    const score = parseScore(element.value("score") ?? "");
    if (this.nodes.has(node) && score !== undefined) return [[node, score]];
    return (
      element.report(
        "This names no node of the cluster, or no score. If it matters, write `prefer` or `never` in the group.",
      ) ?? []
    );
  }

  private ruleScores(rule: Statement): readonly (readonly [string, number])[] {
    const attribute = rule.value("score-attribute");
    const scores: [string, number][] = [];
    for (const [node, attributes] of this.nodes) {
      const holds = this.holds(rule, node);
      const score = parseScore(
        (attribute === undefined ? rule.value("score") : attributes.get(attribute)) ?? "",
      );
      if (holds === undefined || (holds && score === undefined))
        return (
          rule.report(
            "This rule depends on the time, or on an attribute that changes, and was left out. For health use the agent `track`; for times run `systole ban --for` from a timer.",
          ) ?? []
        );
      if (holds && score !== undefined) scores.push([node, score]);
    }
    return scores;
  }

  /** Undefined: the files do not tell. */
  private holds(rule: Statement, node: string): boolean | undefined {
    if (
      rule.children.some(({ key }) => !/^(rule|expression|score|score-attribute|role|boolean-op)$/.test(key))
    )
      return undefined;
    const results = rule
      .all("rule", "expression")
      .map((one) => (one.key === "rule" ? this.holds(one, node) : this.matches(one, node)));
    if (results.includes(undefined)) return undefined;
    return rule.value("boolean-op") === "or" ? results.includes(true) : !results.includes(false);
  }

  private matches(expression: Statement, node: string): boolean | undefined {
    const [attribute = "", operation = "", value = "", type, source = "literal"] = [
      "attribute",
      "operation",
      "value",
      "type",
      "value-source",
    ].map((key) => expression.value(key));
    const builtIn = new Map([
      ["#uname", node],
      ["#kind", "cluster"],
    ]).get(attribute);
    if (
      source !== "literal" ||
      (builtIn === undefined && ![...this.nodes.values()].some((one) => one.has(attribute)))
    )
      return undefined;
    const actual = builtIn ?? this.nodes.get(node)?.get(attribute);
    if (operation === "defined" || operation === "not_defined")
      return (actual !== undefined) === (operation === "defined");
    if (actual === undefined) return operation === "ne";
    const isNumber =
      type === undefined ? !["eq", "ne"].includes(operation) : ["number", "integer"].includes(type);
    const difference = isNumber ? Number(actual) - Number(value) : Number.NaN;
    const sign = Number.isNaN(difference)
      ? actual.toLowerCase().localeCompare(value.toLowerCase(), "en", { numeric: type === "version" })
      : difference;
    return new Map(
      Object.entries({
        eq: sign === 0,
        ne: sign !== 0,
        lt: sign < 0,
        lte: sign <= 0,
        gt: sign > 0,
        gte: sign >= 0,
      }),
    ).get(operation);
  }

  /** `withAllEarlier`: a member of a set is bound to all members before it, not only to the last. */
  private pairsOf(element: Statement, withAllEarlier: boolean): readonly Pair[] {
    const isOrder = element.key === "rsc_order";
    const suffix = isOrder ? "action" : "role";
    const side = (key: string): Side => ({
      id: element.value(key) ?? "",
      detail: element.value(`${key}-${suffix}`),
    });
    const sets = element.all("resource_set").map((set) => {
      const sides = sidesOf(set, suffix).map(({ id, detail }) => ({
        id,
        detail: detail ?? (isOrder ? "start" : undefined),
      }));
      return {
        sides,
        isSequential: set.all("sequential").at(-1)?.as(parseBoolean) !== false,
        isSorted: set.one("sorted") !== undefined,
      };
    });
    if (sets.length === 0) return [isOrder ? [side("first"), side("then")] : [side("with-rsc"), side("rsc")]];
    if (sets.flatMap(({ sides }) => sides).length > MAX_IN_SETS)
      throw new Unreadable(element.at, `the constraint names more than ${MAX_IN_SETS} resources; split it`);
    if (sets.some(({ sides, isSequential, isSorted }) => isSorted && isSequential && sides.length > 1))
      return (
        element.report(
          "This version of pcs does not print the order within a set, so the constraint was left out. Convert the output of `cibadmin --query`.",
        ) ?? []
      );
    // In a colocation each set depends on the next one, in an order on the previous one.
    return (isOrder ? sets : sets.toReversed()).flatMap(({ sides, isSequential }, position, all) => {
      const previous = all[position - 1];
      const leaders = previous?.sides.slice(previous.isSequential ? -1 : 0) ?? [];
      return sides.flatMap((one, index) =>
        (isSequential && index > 0 ? sides.slice(withAllEarlier ? 0 : index - 1, index) : leaders).map(
          (leader): Pair => [leader, one],
        ),
      );
    });
  }

  private colocation(element: Statement): void {
    const score = (element.one("score") ?? element.peek("resource_set")?.one("score"))?.as(parseScore);
    if (score === undefined)
      element.report("This has no valid score, and was left out. Add one, and convert again.");
    else if (score === 0) element.report("A colocation with score 0 has no effect.", true);
    else for (const pair of this.pairsOf(element, score < 0)) this.colocate(element, pair, score);
  }

  private colocate(element: Statement, pair: Pair, score: number): void {
    const { draft } = this.files;
    const [first, second] = pair.map(({ id }) => this.groupOf(id, element));
    const attribute = element.value("node-attribute");
    if (first === undefined || second === undefined || (first === second && score > 0)) return;
    const [leading, following] = [first, second].map(({ keys }, index) =>
      keys["promotable"] === undefined ? "started" : roleOf(pair[index]?.detail),
    );
    const options = {
      score: Math.abs(score) === MUST_SCORE ? undefined : Math.abs(score),
      by: attribute === "#uname" ? undefined : attribute,
    };
    const names = [first.name, second.name];
    const kind = `${score > 0 ? "together" : "apart"} ${leading} ${following}`;
    if (kind === "together started started" || kind === "apart started started") {
      const key = score > 0 ? "together" : "apart";
      if (this.written.has(JSON.stringify({ [key]: names.toReversed(), ...options })))
        draft.todo(
          "These groups are bound in both directions, and only the first direction was converted. Check that the first group may run without the second.",
          element,
        );
      else this.add({ [key]: names, ...options });
    } else if (kind === "together promoted started")
      this.add({ together: names, ...options, role: "promoted" });
    else if (
      kind === "together started promoted" &&
      first.keys["clone"] === undefined &&
      first.keys["promotable"] === undefined
    ) {
      this.add({ together: names.toReversed(), ...options, role: "promoted" });
      draft.todo(
        "This was turned round: the group follows the promoted copy. Check that a copy may be promoted while the group cannot run.",
        element,
      );
    } else
      draft.todo(
        "These roles cannot be bound to each other, so this was left out. Put resources that are promoted together into one promotable group; otherwise use `prefer`.",
        element,
      );
  }

  private order(element: Statement, pair: Pair): void {
    const { draft } = this.files;
    const score = element.one("score")?.as(parseScore);
    const kind = element.value("kind")?.toLowerCase() ?? (score === 0 ? "optional" : "mandatory");
    const isSymmetrical = element.one("symmetrical")?.as(parseBoolean) !== false;
    const [{ detail: firstAction = "start" }, { detail: thenAction = firstAction }] = pair;
    const actions = `${firstAction} ${thenAction}`.toLowerCase();
    const isReversed = isSymmetrical && /^stop (stop|demote)$/.test(actions);
    const sides = isReversed ? pair.toReversed() : pair;
    const [after, start] = sides.map(({ id }) => this.groupOf(id, element));
    if (after === undefined || start === undefined) return;
    const [earlier = 0, later = 0] = sides.map(({ id }) => after.resources.indexOf(id));
    const isPossible = isReversed || /^(start|promote) start$/.test(actions);
    if (!isPossible || kind === "serialize" || (after === start && earlier > later)) {
      draft.todo(
        "This order was left out. A group can start after another has started or was promoted, and then stops before it. Write `start` and `after` if that is enough.",
        element,
      );
      return;
    }
    if (after === start) return;
    if (!isSymmetrical)
      draft.todo(
        "In Systole this order also holds in reverse: the later group stops before the first one. If it must keep running, give the constraint a `score`.",
        element,
      );
    const role = actions.includes("mote") && after.keys["promotable"] !== undefined ? "promoted" : undefined;
    this.add({ start: start.name, after: after.name, score: kind === "optional" ? 1 : undefined, role });
  }

  private add(constraint: DraftConstraint): void {
    const text = JSON.stringify(constraint);
    const addsUp = constraint.score !== undefined && constraint.start === undefined;
    if (addsUp || !this.written.has(text)) this.files.draft.constraints.push(constraint);
    this.written.add(text);
  }
}

function sidesOf(set: Statement, suffix: string): readonly Side[] {
  const detail = set.value(suffix);
  return set.all("resource_ref").map(({ first }) => ({ id: first, detail }));
}
