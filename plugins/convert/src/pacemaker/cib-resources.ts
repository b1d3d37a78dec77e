// Reads Pacemaker's primitives, groups and clones, finds those that must not run, and says which resources an id in a constraint stands for.
import type { Statement } from "../statement.js";
import type { RuleSubject } from "./cib-rules.js";
import { Attributes, roleOf } from "./cib-values.js";
import type { PacemakerFiles } from "./corosync.js";

export interface Primitive {
  readonly element: Statement;
  /** The element, and its template. */
  readonly definitions: readonly Statement[];
  /** The group and the clone around it, from the inside. */
  readonly containers: readonly Statement[];
  readonly agentClass: string;
  readonly provider: string;
  readonly type: string;
  readonly meta: Attributes;
  readonly attributes: Attributes;
}

/** An outermost primitive, group or clone. It becomes one group, unless it must be divided. */
export interface Family {
  readonly id: string;
  readonly members: readonly Primitive[];
  /** The meta attributes of the clone. Undefined: it is none. */
  readonly clone: Attributes | undefined;
  readonly isPromotable: boolean;
  /** The members run on one node, and start one after the other. */
  readonly isCollocated: boolean;
  readonly isOrdered: boolean;
}

/** What an id stands for: one member of a family, or all. */
export interface Target {
  readonly family: Family;
  readonly members: readonly Primitive[];
}

const KINDS = ["primitive", "group", "clone", "master"];

export class CibResources {
  readonly families: Family[] = [];
  readonly devices: Primitive[] = [];
  /** The primitives that must not run, and the families of which no copy may be promoted, each with the reason. */
  readonly disabled = new Map<Primitive, string>();
  readonly unpromoted = new Map<Family, string>();
  private readonly targets = new Map<string, Target>();
  private readonly deviceIds = new Set<string>();
  /** The ids that each template and tag stands for. */
  private readonly lists = new Map<string, string[]>();

  constructor(private readonly files: PacemakerFiles) {
    const { cib } = files;
    const elements = cib.all(...KINDS);
    const members = new Set(elements.flatMap((one) => one.all("resource_ref").map(({ first }) => first)));
    const tree = new ResourceTree(cib, elements);
    for (const { key, first } of cib.children) if (key === "template") this.lists.set(first, []);
    for (const element of elements)
      if (!members.has(element.first)) this.add(element, tree.primitivesOf(element, []));
    tree.reportUnreached(elements);
    for (const tag of cib.all("tag"))
      this.lists.set(
        tag.first,
        tag.all("obj_ref").map(({ first }) => first),
      );
  }

  /** Undefined: there is no such resource. */
  targetOf(id: string): Target | undefined {
    return this.targets.get(id);
  }

  /** Whether it is the id of a template or tag. */
  isList(id: string): boolean {
    return this.lists.has(id);
  }

  /** Replaces a template or tag by its resources. Fence devices are left out, because they neither start nor have a node. */
  expanded(id: string): readonly string[] {
    return (this.lists.get(id) ?? [id]).filter((one) => this.targets.has(one) || !this.deviceIds.has(one));
  }

  /** The first reason counts. */
  disable(members: readonly Primitive[], why: string): void {
    for (const member of members) if (!this.disabled.has(member)) this.disabled.set(member, why);
  }

  /** Disables the target, or only its promotion. */
  forbid({ family, members }: Target, isPromotion: boolean, why: string): void {
    if (!isPromotion) this.disable(members, why);
    else if (family.isPromotable && !this.unpromoted.has(family)) this.unpromoted.set(family, why);
  }

  private add(element: Statement, all: readonly Primitive[]): void {
    const members = all.filter(({ agentClass }) => agentClass !== "stonith");
    for (const one of all) {
      this.lists.get(one.definitions[1]?.first ?? "")?.push(one.element.first);
      if (one.agentClass !== "stonith") continue;
      this.devices.push(one);
      for (const { first } of [one.element, ...one.containers]) this.deviceIds.add(first);
    }
    if (members.length === 0) return;
    const family = familyOf(element, members);
    this.families.push(family);
    for (const member of members) {
      this.targets.set(member.element.first, { family, members: [member] });
      for (const { first } of member.containers) this.targets.set(first, { family, members });
      const why = whyNotStarted(member, family, this.files);
      if (why !== undefined) this.disable([member], why);
      if (roleOf(member.meta.get("target-role")?.first) === "unpromoted")
        this.forbid({ family, members }, true, "its target-role is Unpromoted");
    }
  }
}

function familyOf(element: Statement, members: readonly Primitive[]): Family {
  const clone = /^(clone|master)$/.test(element.key) ? Attributes.of("meta_attributes", element) : undefined;
  const group = Attributes.of(
    "meta_attributes",
    ...(members[0]?.containers ?? []).filter(({ key }) => key === "group"),
  );
  const isCollocated = group.flag("collocated") !== false;
  return {
    id: element.first,
    members,
    clone,
    isPromotable: clone?.flag("promotable") === true || element.key === "master",
    isCollocated,
    // Members that share a node are started in order anyway.
    isOrdered: group.flag("ordered") !== false || isCollocated,
  };
}

/** Undefined: nothing in the resource itself keeps it from running. */
function whyNotStarted(
  primitive: Primitive,
  { clone }: Family,
  { properties, draft }: PacemakerFiles,
): string | undefined {
  const { element, agentClass, provider, type, meta, attributes } = primitive;
  // Reads the values that the primitive overrides too.
  for (const name of ["target-role", "is-managed", "maintenance"]) meta.get(name);
  if (`${agentClass}:${provider}:${type}` === "ocf:pacemaker:remote") {
    draft.todo(
      "Systole has no remote nodes. Install Systole on the machine, and add it under `nodes`.",
      element,
    );
    return "it is a remote node";
  }
  if (!/^(ocf|lsb|systemd|service|heartbeat)$/.test(agentClass)) {
    draft.todo("Systole has no such class of agents. Use a systemd unit, or the agent `command`.", element);
    return "its class of agents is unknown";
  }
  if (properties.flag("stop-all-resources") === true) return "stop-all-resources is set";
  if (roleOf(meta.get("target-role")?.first) === "stopped") return "its target-role is Stopped";
  if (properties.flag("maintenance-mode") === true)
    return "the cluster is in maintenance-mode, so Pacemaker would not start it";
  const isManaged = meta.flag("is-managed") ?? properties.flag("is-managed-default") ?? true;
  if (!isManaged || meta.flag("maintenance") === true)
    return "it is unmanaged or in maintenance, so Pacemaker would not start it";
  if (countIn(clone, "clone-max") === 0 || countIn(clone, "clone-node-max") === 0)
    return "its clone has no instances";
  return attributes.isPartial ? "some of its parameters depend on a rule" : undefined;
}

/** A number of copies in the meta attributes of a clone. `names`: its spellings. */
export function countIn(clone: Attributes | undefined, ...names: readonly string[]): number | undefined {
  return clone
    ?.get(...names)
    ?.as((text) => (/^\d{1,9}$/.test(text) && Number(text) <= 100 ? Number(text) : undefined));
}

/** The resource, as the rules in sets of defaults see it. */
export function subjectOf({
  agentClass,
  provider,
  type,
}: Pick<Primitive, "agentClass" | "provider" | "type">): RuleSubject {
  const agent = Object.entries({ class: agentClass, provider, type });
  return {
    facts: {
      rsc_expression: (expression) =>
        agent.every(([key, value]) => (expression.value(key) ?? value) === value),
    },
  };
}

/** Finds the primitives of groups and clones, which contain their members or name them. */
class ResourceTree {
  private readonly byId: ReadonlyMap<string, Statement>;
  private readonly reached = new Map<string, Statement>();
  private readonly defaults: readonly Statement[];

  constructor(
    private readonly cib: Statement,
    elements: readonly Statement[],
  ) {
    this.byId = new Map(elements.map((one) => [one.first, one]));
    this.defaults = cib.all("rsc_defaults");
  }

  primitivesOf(element: Statement, containers: readonly Statement[]): readonly Primitive[] {
    if (this.reached.has(element.first) || containers.length > 2)
      return (
        element.report("This id is used twice, or nested too deeply. Correct it, and convert again.") ?? []
      );
    this.reached.set(element.first, element);
    if (element.key === "primitive") return this.primitive(element, containers);
    const members = element.all(...KINDS, "resource_ref");
    if (members.length === 0)
      element.report(
        "This has no members. If it should have some, convert the output of `cibadmin --query`.",
      );
    return members.flatMap((member) => {
      const found =
        member.key === "resource_ref"
          ? (this.byId.get(member.first) ??
            member.report("This member is not defined. Convert the output of `cibadmin --query`."))
          : member;
      return found === undefined ? [] : this.primitivesOf(found, [element, ...containers]);
    });
  }

  reportUnreached(elements: readonly Statement[]): void {
    for (const one of elements)
      if (this.reached.get(one.first) !== one)
        one.report("This id is used twice, or contains itself. Correct it, and convert again.");
  }

  private primitive(element: Statement, containers: readonly Statement[]): readonly Primitive[] {
    const id = element.value("template");
    const templates =
      id === undefined
        ? []
        : this.cib.children.filter(({ key, first }) => key === "template" && first === id);
    const definitions = [element, ...templates.map((one) => one.take())];
    const [agentClass = "", provider = "", type = ""] = ["class", "provider", "type"].map(
      (key) => new Attributes(definitions).get(key)?.first,
    );
    const agent = { agentClass, provider, type };
    const owners = [...definitions, ...containers];
    const meta = Attributes.for(subjectOf(agent), "meta_attributes", [...owners, ...this.defaults]);
    const attributes = Attributes.for(subjectOf(agent), "instance_attributes", owners);
    return [{ element, definitions, containers, ...agent, meta, attributes }];
  }
}
