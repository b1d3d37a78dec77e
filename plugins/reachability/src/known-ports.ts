// The ports on which the address of each group has served. Every node keeps them on its disk, so that they outlast the service that they measure.
import { join } from "node:path";
import { Mutex, parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import { createHash } from "node:crypto";
import { isSameData, specOf } from "@systole/core";
import { type Machine, oncePerDaemon, orUndefined, writtenMembers } from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import type { OpenPorts } from "./open-ports.js";
import { MAX_PROBED } from "./verdict.js";

const FILE = "known-ports";

export const Known = v.object({
  /** Such as `80/tcp`. */
  ports: v.array(v.string()),
  /** Where they were seen. */
  node: v.string(),
  /** Those for which the group's own processes had the sockets. The others are of containers, or forwarded by the firewall. */
  own: v.optional(v.array(v.string())),
  /** By resource: those at which it answered. */
  of: v.optional(v.record(v.string(), v.array(v.string()))),
  /** The last node on which a peer has reached the group. */
  reachedOn: v.optional(v.string()),
  /** A digest of the settings of the group's services. A change of those may be meant to bring other ports. */
  services: v.string(),
  /** Of two entries the later one counts. */
  atMs: v.number(),
});
export type Known = v.InferOutput<typeof Known>;
export const AllKnown = v.record(v.string(), Known);

export const knownPortsOf: (context: DaemonContext) => KnownPorts = oncePerDaemon(
  (context) => new KnownPorts(context),
);

function savedIn(stateDir: string, { files }: Machine): Readonly<Record<string, Known>> {
  const saved = parsedJson(orUndefined(() => files.blocking.text(join(stateDir, FILE))) ?? "");
  return v.is(AllKnown, saved) ? saved : {};
}

/** For a command: the TCP ports on which each resource has answered. */
export function tcpPortsByResource(
  machine: Machine,
  stateDir: string,
): ReadonlyMap<string, readonly number[]> {
  const shares = Object.values(savedIn(stateDir, machine)).flatMap(({ of = {} }) => Object.entries(of));
  return new Map(shares.map(([resource, ports]) => [resource, tcpOnes(ports)]));
}

export function tcpOnes(ports: readonly string[] = []): readonly number[] {
  return ports.flatMap((port) => (port.endsWith("/tcp") ? Number.parseInt(port) : [])).slice(0, MAX_PROBED);
}

class KnownPorts {
  private readonly groups: Map<string, Known>;
  private readonly path: string;
  private readonly saving = new Mutex();
  private isSaved = true;

  constructor(private readonly context: DaemonContext) {
    this.path = join(context.directories.state, FILE);
    this.groups = new Map(Object.entries(savedIn(context.directories.state, context.machine)));
  }

  of(group: string): Known | undefined {
    const known = this.groups.get(group);
    return known !== undefined && known.services === this.digestOf(group) ? known : undefined;
  }

  all(): Readonly<Record<string, Known>> {
    const keys = new Set(this.context.model().groups.map(({ key }) => key));
    return Object.fromEntries([...this.groups].filter(([key]) => keys.has(key)));
  }

  /** Makes `ports` the known ones. One that is not open now keeps its resources. */
  set(group: string, ports: string[], seen: OpenPorts): void {
    const before = this.of(group);
    const among = (now: readonly string[] = [], former: readonly string[] = []): string[] =>
      ports.filter((port) => (seen.ports.includes(port) ? now : former).includes(port));
    const shares = [...seen.services].map(([name, one]) => [name, among(one.ports, before?.of?.[name])]);
    const known = { ports, own: among(seen.own, before?.own), of: Object.fromEntries(shares) };
    if (ports.length + (before?.ports.length ?? 0) > 0) this.change(group, known);
  }

  reached(group: string): void {
    this.change(group, { reachedOn: this.context.model().self });
  }

  merge(others: Readonly<Record<string, Known>>): void {
    for (const [group, known] of Object.entries(others)) {
      if (known.atMs <= (this.groups.get(group)?.atMs ?? 0)) continue;
      this.groups.set(group, known);
      this.isSaved = false;
    }
    void this.saving.run(() => this.save());
  }

  /** A group that is added again may be another one. */
  forgetRemoved(): void {
    const staying = this.all();
    for (const group of this.groups.keys())
      if (!(group in staying)) this.isSaved = !this.groups.delete(group);
    this.merge({});
  }

  private change(group: string, fields: Partial<Known>): void {
    const before = this.of(group);
    if (isSameData(before, { ...before, ...fields })) return;
    const atMs = Math.max(this.context.machine.clock.wallMs(), (this.groups.get(group)?.atMs ?? 0) + 1);
    const [node, services] = [this.context.model().self, this.digestOf(group)];
    this.merge({ [group]: { ports: [], ...before, ...fields, node, services, atMs } });
  }

  private async save(): Promise<void> {
    if (this.isSaved) return;
    this.isSaved = true;
    await this.context.machine.files
      .replace(this.path, JSON.stringify(this.all()), { mode: 0o600 })
      .catch((error: unknown) => this.context.log.error("state.write-failed", { name: FILE, error }));
  }

  private digestOf(group: string): string {
    const model = this.context.model();
    const services = writtenMembers(model, group)
      .filter(({ agent }) => agent !== "ipaddr")
      .map(({ name, agent }) => {
        const { args, parameters = {} } = specOf(model, name) ?? {};
        return [agent, args, Object.entries(parameters).toSorted()];
      });
    // Too short to test guesses of a secret with it.
    return createHash("sha256").update(JSON.stringify(services)).digest("hex").slice(0, 4);
  }
}
