// The agent as the SDK knows it. It holds one `Copy` for each resource, and passes each call to the part that does the work.
import {
  type CopySource,
  type CopyState,
  errorText,
  type OperationResult,
  type ReplicaNetwork,
  type ReplicatingAgent,
  type ResourceSpec,
  type ServiceNeeds,
  waitFor,
} from "@systole/sdk";
import { accessFilesElsewhere, restoreAccess } from "./access.js";
import { ifRefused } from "./account.js";
import { Archive } from "./archive.js";
import { checkSettings } from "./checks.js";
import { profileOf } from "./comparison.js";
import { takeItems } from "./configuration.js";
import type { Settings } from "./contract.js";
import { isStandby } from "./data-directory.js";
import { keepNote, readNote } from "./identity.js";
import { type Host, Installation, pathsOf } from "./installation.js";
import { findPostmaster, loadCopies, send } from "./postmaster.js";
import { Replacement } from "./replacement.js";
import { Server } from "./server.js";
import { admit, brief, problemsOf, propose, release, remarksOf } from "./setup.js";
import { Upkeep } from "./upkeep.js";

/** A disk that hangs delays an inspection by no more. */
const SETTINGS_MS = 500;
/** Only a new copy reads it, so a change restarts nothing. */
const RATE = "copy-rate";

interface Copy {
  readonly here: Installation;
  readonly server: Server;
  readonly archive: Archive;
  readonly replacement: Replacement;
  readonly upkeep: Upkeep;
}

export function postgresqlAgent(host: Host): ReplicatingAgent {
  const copies = new Map<string, Copy>();
  const of = (resource: ResourceSpec): Copy =>
    copies.getOrInsertComputed(keyOf(resource), () => newCopy(resource, host));

  /** Answers with the state after the work. */
  async function operation(
    resource: ResourceSpec,
    signal: AbortSignal,
    work?: (copy: Copy, signal: AbortSignal) => Promise<void>,
  ): Promise<OperationResult> {
    try {
      await work?.(of(resource), signal);
      const pid = (await findPostmaster(of(resource).here))?.pid;
      return pid === undefined ? { ok: true, state: "stopped" } : { ok: true, state: "running", pid };
    } catch (error) {
      return { ok: false, kind: signal.aborted ? "timeout" : "error", reason: errorText(error) };
    }
  }

  async function validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    if (resource.promotable?.promoted !== 1)
      return ["its group must have `promotable: {}`, with one promoted instance"];
    try {
      pathsOf(resource);
      return await problemsOf(of(resource).here, signal);
    } catch (error) {
      return [errorText(error)];
    }
  }

  return {
    supports: { announce: false, replication: true },
    start: (resource, signal) => operation(resource, signal, start),
    stop: (resource, signal, { urgent = false } = {}) =>
      operation(resource, signal, (copy) => stop(copy, urgent, signal)),
    status: (resource, signal) => operation(resource, signal),
    reload: (resource, signal) => operation(resource, signal, reload),
    canReload: async (before, after) => keyOf(before) === keyOf(after),
    inspect: (resource, signal, network) => inspect(of(resource), network, signal),

    found(resource, signal, isForced = false) {
      if (!isForced) of(resource).archive.foundedAtMs = host.clock.nowMs();
      return of(resource).server.found(isForced, signal);
    },
    follow(resource, source, signal) {
      of(resource).upkeep.stall.forget();
      return of(resource).server.follow(source, signal);
    },
    keepDormant: (resource, signal) => of(resource).server.keepDormant(signal),
    restart: (resource, signal) => of(resource).server.restart(signal),
    lead: (resource, confirmers, signal) => of(resource).server.lead(confirmers, signal),
    confirm: (resource, confirmers, signal) => of(resource).server.confirm(confirmers, signal),
    rewind: (resource, source, signal) => of(resource).replacement.rewind(source, signal),
    copy: (resource, source, signal, expendable) =>
      of(resource).replacement.copy(source, signal, expendable, resource.parameters[RATE]),
    upkeep: (resource, others, signal, notice) => of(resource).upkeep.run(others, notice, signal),
    fetchSettings: (resource, source, signal) => fetchFiles(of(resource), source, signal),
    takeSettings: (resource, settings, signal) => takeSettings(of(resource), settings, signal),
    keepNote: (resource, text) => keepNote(of(resource).here, text),
    readNote: async (resource) => readNote(of(resource).here),

    validate,
    test: async (resource, signal) =>
      (await validate(resource, signal))[0] ?? test(of(resource), signal).catch(errorText),
    needs: async (resource, signal) => needs(of(resource), signal),
    remarks: async (resource, signal) =>
      remarksOf(of(resource).here, (database) => of(resource).server.askerIn(database, signal), signal),
    propose: (instance, signal) => propose(instance, host, signal),
    brief: async (resource, nodes, signal) => brief(of(resource).here, nodes, signal),
    admit: async (resource, _nodes, signal, briefing) => admit(of(resource).here, briefing, signal),
    release: async (resource, how, signal) => release(of(resource).here, how, signal),
  };
}

function keyOf({ name, parameters, parameterFiles }: ResourceSpec): string {
  return JSON.stringify([name, { ...parameters, [RATE]: undefined }, parameterFiles]);
}

function newCopy(resource: ResourceSpec, host: Host): Copy {
  const here = new Installation(pathsOf(resource), host);
  const [server, archive] = [new Server(here, resource.name), new Archive(here)];
  const [replacement, upkeep] = [new Replacement(server, archive), new Upkeep(server, archive)];
  return { here, server, archive, replacement, upkeep };
}

async function start({ server, replacement, upkeep }: Copy, signal: AbortSignal): Promise<void> {
  upkeep.stall.forget();
  upkeep.profile = undefined;
  await replacement.job.clear(signal);
  await server.start(undefined, signal);
}

async function stop(
  { server, replacement, upkeep }: Copy,
  urgent: boolean,
  signal: AbortSignal,
): Promise<void> {
  if (!urgent) await upkeep.beforeStop(signal);
  await replacement.job.clear(signal);
  await server.stop(urgent, signal);
}

async function reload({ here }: Copy, signal: AbortSignal): Promise<void> {
  const postmaster = await findPostmaster(here);
  if (postmaster?.isOwn !== true) return;
  await restoreAccess(here, signal);
  await send(here, postmaster, "SIGHUP");
}

async function inspect(
  copy: Copy,
  network: ReplicaNetwork | undefined,
  signal: AbortSignal,
): Promise<CopyState> {
  const { here, server, replacement, upkeep } = copy;
  if (network !== undefined) here.network.learn(network);
  const observed = await server.observer.inspect(signal);
  const shared = await waitFor(upkeep.shared(observed).catch(ifRefused), { signal, limitMs: SETTINGS_MS });
  const state = { ...observed, ...shared, sourceAddresses: here.network.sources };
  if (state.server === "running") return { ...state, ...upkeep.findings(state) };
  if (state.server !== "stopped") return state;
  const [progress, dormant] = [await replacement.job.progress(), await server.dormant.state()];
  const { reason: _reason, ...ofData } = state;
  return dormant ? { ...ofData, ...dormant } : { ...state, ...(progress !== undefined && { progress }) };
}

async function fetchFiles({ here }: Copy, source: CopySource, signal: AbortSignal): Promise<void> {
  const { items, startFiles } = (await profileOf(here, source, signal)).profile;
  if (startFiles !== undefined) await takeItems(here, "files", items, signal);
}

async function takeSettings({ here }: Copy, settings: Settings, signal: AbortSignal): Promise<void> {
  const postmaster = (await takeItems(here, "settings", settings, signal)) && (await findPostmaster(here));
  if (postmaster?.isOwn === true) await send(here, postmaster, "SIGHUP");
}

async function needs({ here }: Copy, signal: AbortSignal): Promise<ServiceNeeds> {
  const { config, data } = here.paths;
  if (config === data) return { configuration: [], data: [] };
  const { own, withheld } = await accessFilesElsewhere(here, signal);
  return { configuration: [config, ...own], data: [], withheld };
}

async function test({ here, server }: Copy, signal: AbortSignal): Promise<string | undefined> {
  const postmaster = await findPostmaster(here);
  // A standby is asked about files that are not in place yet, and which its server must not get.
  const isPrimary = postmaster?.isOwn === true && postmaster.isOpen && !(await isStandby(here));
  // Files among the data of a standby are yet to come from the primary.
  if (!isPrimary && here.paths.config === here.paths.data) return undefined;
  if (isPrimary) await loadCopies(here, postmaster);
  const ask = isPrimary ? server.askerIn("postgres", signal) : undefined;
  return (await checkSettings(here, signal, ask)).refusals[0];
}
