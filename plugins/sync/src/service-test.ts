// Lets a service test and load its files. New files are tested under their real paths before they are in place: a process with a mount namespace of
// its own covers the directories with overlays, puts the files there, and runs the test.
import { dirname, join } from "node:path";
import { secretsIn, specOf, type ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import type { Processes, ResourceSpec } from "@systole/core/ports";
import { hidingSecrets } from "@systole/sdk";
import {
  type AgentOf,
  agentsOf,
  byPath,
  type FileList,
  type Machine,
  makeParents,
  type OwnValues,
  ownValuesOf,
  timeLimit,
  trustedPath,
  waitFor,
  writtenMembers,
} from "@systole/daemon/internal/host";
import { isWithin, runSystole, type SyncRule } from "@systole/daemon/internal";
import { isWholePem } from "./certificates.js";
import { placeFiles, type Replacement } from "./place-files.js";

const COMMAND_MS = 30_000;
const TRIAL_MS = 90_000;
const MAX_REASON_CHARACTERS = 1000;

/** A rule, and the resources of its group whose agents know their files. */
export interface Service extends SyncRule {
  readonly own?: OwnValues;
  readonly servers: readonly { readonly agent: string; readonly spec: ResourceSpec }[];
}

/** `impossible`: this machine does not permit the mounts. */
export type Trial =
  | { readonly kind: "passed" }
  | { readonly kind: "failed" | "impossible"; readonly reason: string };

/** A group without `sync` has no paths. */
export function serviceOf(model: ClusterModel, group: string, agentOf: AgentOf): Service {
  const members = writtenMembers(model, group);
  const servers = members.flatMap(({ agent, name }): Service["servers"] => {
    const spec = specOf(model, name);
    const found = agentOf(agent);
    return spec !== undefined && (found?.files ?? found?.needs) !== undefined ? [{ agent, spec }] : [];
  });
  const rule = model.sync?.find((one) => one.group === group);
  return {
    group,
    paths: [],
    exclude: [],
    copy: "manual",
    ...rule,
    servers,
    own: ownValuesOf(model, rule?.perNode),
  };
}

export class ServicePrograms {
  constructor(
    private readonly machine: Machine,
    private readonly processes: Processes,
    private readonly signal: AbortSignal,
    private readonly agentOf: AgentOf,
    private readonly model: () => ClusterModel,
  ) {}

  /** Tests or loads the files on disk. Returns the reason of a failure, or undefined. */
  async run(step: "test" | "reload", service: Service): Promise<string | undefined> {
    for (const { agent, spec } of service.servers) {
      const reloadsUnits = step === "reload" && service.follow === true && service.reload === undefined;
      if (this.hasNoTest(agent) && !reloadsUnits) continue;
      const asked = this.ask(step, agent, spec)
        .catch(errorText)
        .then((failure) => ({ failure }));
      const late = `the ${step} of ${spec.name} did not end within ${COMMAND_MS / 1000} s`;
      const { failure } = (await waitFor(this.machine.clock, asked, { limitMs: COMMAND_MS })) ?? {
        failure: late,
      };
      if (failure !== undefined) return failure.slice(0, MAX_REASON_CHARACTERS);
    }
    const command = service[step];
    return command && failureOf(this.processes, command, this.signal);
  }

  /**
   * Why these changes may be half made: a service for which there is no test has not run with them. Whole certificates need no such proof, because
   * they are checked, and renewed when nobody watches.
   */
  async unproven(service: Service, changes: FileList): Promise<string | undefined> {
    if (service.test !== undefined || changes.length === 0) return undefined;
    for (const { agent: name, spec } of service.servers.filter(({ agent }) => this.hasNoTest(agent))) {
      const [agent, signal] = [this.agentOf(name), timeLimit(this.machine.clock, COMMAND_MS, this.signal)];
      const loadedAtMs = (await agent?.loadedAtMs?.(spec, signal)) ?? 0;
      const { configuration = [] } = (await agent?.needs?.(spec, signal)) ?? {};
      for (const { path, kind } of changes) {
        if (kind === "directory" || !configuration.some((root) => isWithin(path, root))) continue;
        if (
          (await changedAtMs(this.machine.files, path)) > loadedAtMs &&
          !(await isWholePem(this.machine, path))
        )
          return `${spec.name} has not been started with ${path} as it is, and has no test for it`;
      }
    }
    return undefined;
  }

  /** Where the files on disk tell the services to listen. A service whose agent cannot tell is left out. */
  async listens({ servers }: Service): Promise<Record<string, string[]>> {
    const found: Record<string, string[]> = {};
    for (const { agent, spec } of servers) {
      const signal = timeLimit(this.machine.clock, COMMAND_MS, this.signal);
      const addresses = await this.agentOf(agent)?.listensOn?.(spec, signal);
      if (addresses) found[spec.name] = [...addresses];
    }
    return found;
  }

  /** This machine's addresses that the configuration does not list, such as a second card's. `per-node` handles the node's own address. */
  machineAddresses(): readonly string[] {
    const { resources, nodeAddresses = {}, self } = this.model();
    const words = resources.flatMap(({ args, parameters }) => [...args, ...Object.values(parameters)]);
    const known = new Set([...words.map((word) => word.split("/")[0]), ...(nodeAddresses[self] ?? [])]);
    return Object.values(this.machine.system.interfaces())
      .flatMap((held = []) => held)
      .flatMap(({ address, internal }) => (internal || known.has(address) ? [] : address));
  }

  /** Such an agent is not asked to test files, and the program under `reload` replaces its own. */
  private hasNoTest(agent: string): boolean {
    return this.agentOf(agent)?.loadedAtMs !== undefined;
  }

  private async ask(step: "test" | "reload", name: string, spec: ResourceSpec): Promise<string | undefined> {
    const [agent, signal] = [this.agentOf(name), timeLimit(this.machine.clock, COMMAND_MS, this.signal)];
    if (agent === undefined) return `the agent ${name} cannot be loaded; \`systole check\` says why`;
    if (step === "test") return agent.test?.(spec, signal);
    const result = await agent.reload?.(spec, signal);
    return result?.ok === false ? result.reason : undefined;
  }

  /** Tests files that are not in place yet. */
  async trial(service: Service, replacement: Replacement): Promise<Trial> {
    if (service.servers.every(({ agent }) => this.hasNoTest(agent)) && service.test === undefined)
      return { kind: "passed" };
    const reason = await failureOf(this.processes, ["unshare", "--mount", "true"], this.signal);
    if (reason !== undefined) return { kind: "impossible", reason };
    const node = ["unshare", "--mount", "--propagation", "private", this.machine.installation.runtime.path];
    const request = {
      node,
      input: [service, replacement, this.model()],
      timeoutMs: TRIAL_MS,
      signal: this.signal,
    };
    const { exitCode, document, stderr } = await runSystole(this.machine, ["test-new-files"], request);
    if (exitCode === 0) return document as Trial;
    return {
      kind: "failed",
      reason: stderr.trim().slice(-MAX_REASON_CHARACTERS) || "it did not end in time",
    };
  }
}

/** Of a deleted file it is the last change of its directory. */
function changedAtMs(files: Files, path: string): Promise<number> {
  return files.linkInfo(path).then(
    ({ ctimeMs }) => ctimeMs,
    () => changedAtMs(files, dirname(path)),
  );
}

async function failureOf(
  processes: Processes,
  [command = "", ...args]: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const secrets = secretsIn(args.join(" "));
    const result = await hidingSecrets(processes, secrets).run(
      { command, args, timeoutMs: COMMAND_MS },
      signal,
    );
    if (result.timedOut) return `${command} did not end within ${COMMAND_MS / 1000} s`;
    if (result.exitCode === 0) return undefined;
    const output = `${result.stdout}\n${result.stderr}`.trim().slice(-MAX_REASON_CHARACTERS);
    return `${command} ended with ${result.signal ?? `code ${result.exitCode}`}${output && `: ${output}`}`;
  } catch (error) {
    return errorText(error);
  }
}

/** Runs in the process that `trial` starts. */
export async function runTrial(
  machine: Machine,
  [service, replacement, model]: readonly [Service, Replacement, ClusterModel],
): Promise<Trial> {
  const names = service.servers.map(({ agent }) => agent);
  const agents = await agentsOf(machine, model, names);
  const [processes, signal] = [machine.processes, timeLimit(machine.clock, TRIAL_MS)];
  const obstacle = await cover(machine, replacement, (...args) =>
    failureOf(processes, ["mount", "-n", ...args], signal),
  );
  if (obstacle !== undefined) return { kind: "impossible", reason: obstacle };
  const programs = new ServicePrograms(
    machine,
    processes,
    signal,
    (name) => agents.get(name),
    () => model,
  );
  const reason = await placeFiles(machine, replacement).then(() => programs.run("test", service), errorText);
  return reason === undefined ? { kind: "passed" } : { kind: "failed", reason };
}

/** Covers each directory that the replacement may change with an overlay in memory. Returns why that is not possible, or undefined. */
async function cover(
  machine: Machine,
  { scope, before, after, contents }: Replacement,
  mount: (...args: readonly string[]) => Promise<string | undefined>,
): Promise<string | undefined> {
  const lists = [byPath(before), byPath(after)];
  const directories = new Set<string>();
  for (const path of scope.paths) {
    const staysDirectory = lists.every((list) => list.get(path)?.kind === "directory");
    await makeParents(machine, path);
    directories.add(await trustedPath(machine, staysDirectory ? path : dirname(path)));
  }
  const outermost = [...directories].filter(
    (one, _, all) => !all.some((other) => other !== one && isWithin(one, other)),
  );
  const scratch = join(dirname(contents), "trial");
  await machine.files.makeDirectory(scratch);
  let failure = await mount("-t", "tmpfs", "tmpfs", scratch);
  const mounts = (await machine.files.text("/proc/self/mounts"))
    .split("\n")
    .map((line) => line.split(" ")[1] ?? "");
  for (const [index, directory] of outermost.entries()) {
    const hidden = mounts.find((point) => point !== directory && isWithin(point, directory));
    if (hidden !== undefined)
      failure ??= `an overlay on ${directory} would hide the file system at ${hidden}`;
    if (failure !== undefined) break;
    const [upper, work] = [join(scratch, `upper${index}`), join(scratch, `work${index}`)];
    await Promise.all([machine.files.makeDirectory(upper), machine.files.makeDirectory(work)]);
    // The overlay shows the owner and mode of `upper`. A user namespace may lack that owner.
    const { uid, gid, mode } = await machine.files.linkInfo(directory);
    await machine.files.change(upper, { owner: { uid, gid } }).then(
      () => machine.files.change(upper, { mode }),
      () => undefined,
    );
    const options = `lowerdir=${directory},upperdir=${upper},workdir=${work}`;
    failure = await mount("-t", "overlay", "-o", options, "overlay", directory);
  }
  return failure;
}
