// Undoes `init` and `join` on a machine whose daemon has stopped for good: the counterpart of new-node.ts. Each step can be repeated.
import { dirname, join, resolve } from "node:path";
import type { ClusterModel } from "@systole/core";
import type { Files } from "@systole/core/files";
import { errorText, writtenName } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { DISK } from "../../node/config/known-services.js";
import { migrateState } from "../../migrate/migrate.js";
import { readConfig } from "../../node/config/read-config.js";
import { isShared, typeOf } from "../../node/config/resource-risks.js";
import { NewcomerFile } from "../../node/reconfigure/newcomer-file.js";
import { replaceTakenUnits, takenUnits } from "../../node/host/taken-units.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { managedIn, type ManagedResource } from "../../node/plugins/standalone-setup.js";
import { datedName, type NewNode } from "./new-node.js";
import { filesOf } from "./offer.js";
import { loadSync } from "../../node/service-files/sync.js";
import { offered } from "../../kit/plugins.js";
import { GiveBack } from "../../node/ports.js";

export interface GiveBackOptions extends NodeDirectories {
  /** The files that `sync` has replaced stay as they are. */
  readonly keepFiles?: boolean;
}

/** What is known of the peers. */
export interface Peers {
  /** The groups whose files one of them has. */
  readonly onPeers: readonly string[];
  /** None of them could be told, so they may be lost for good. */
  readonly areUnreachable: boolean;
}

export async function giveBack(
  machine: Machine,
  node: NewNode,
  options: GiveBackOptions,
  { onPeers, areUnreachable }: Peers,
): Promise<void> {
  const { haDir, stateDir, keepFiles = false } = options;
  await migrateState(machine.files, stateDir);
  const { model } = await readConfig(machine, { haDirectory: haDir });
  const isLast = model?.nodes.length === 1;
  for (const plugin of offered(machine.installation, GiveBack).values())
    await plugin.giveBack(machine, options);
  await node.disableOwnUnits();
  const services = model === undefined ? [] : [...(await managedIn(machine, model))];
  const mayRunTwice = model !== undefined && !hasDisk(model) && !hasExclusiveUnit(model, services);
  const units = await enableUnits(machine.files, node, stateDir, isLast || mayRunTwice);
  const sync = await loadSync(machine);
  const keepsFiles = keepFiles || isLast || areUnreachable;
  const saved = join(stateDir, datedName("saved", machine));
  if (areUnreachable && !isLast) await saveConfiguration(machine, resolve(haDir), saved);
  // The restored files may be those of a cluster that had deleted this machine before it joined again.
  do {
    await migrateState(machine.files, stateDir);
    await sync?.saveLastCopies(machine, stateDir, saved, { keepsFiles, onPeers });
    if (!keepsFiles)
      for (const line of (await sync?.restoreFoundFiles(machine, stateDir)) ?? []) node.say(line);
    await node.release(services.splice(0), { hasLatestData: isLast, starts: isLast });
    await deleteConfiguration(machine, resolve(haDir));
    await node.clearState();
    await restoreFormer(machine.files, node, [stateDir, haDir]);
  } while (new NewcomerFile(machine.files, stateDir).exists());
  node.say("deleted the configuration, keys and state of the cluster; its event log and log files remain");
  if (machine.files.blocking.exists(saved))
    node.say(
      `saved the files that may exist nowhere else in ${saved}; they may include keys, so delete it when you no longer need them`,
    );
  for (const unit of units)
    node.say(
      await node.systemctl("start", [unit]).then(
        () => `enabled and started ${unit}`,
        (error: unknown) => `enabled ${unit}, which does not start: ${errorText(error)}`,
      ),
    );
}

function hasDisk({ groups, resources }: ClusterModel): boolean {
  const agents = new Map(
    groups.flatMap((one) => one.resources.map(({ name, agent }) => [writtenName(name), agent])),
  );
  return resources.some(
    (spec) => DISK.test(typeOf(agents.get(spec.name) ?? "", spec.args)) && !isShared(spec),
  );
}

function hasExclusiveUnit({ groups }: ClusterModel, services: readonly ManagedResource[]): boolean {
  const members = groups.flatMap(({ resources }) => resources);
  return services.some(({ spec, agent }) => {
    const member = members.find(({ name }) => writtenName(name) === writtenName(spec.name));
    const mayRunTwice = (member?.canHandOver ?? agent.supports.handover) === true;
    return agent.unit !== undefined && !mayRunTwice && (spec.clone ?? spec.promotable) === undefined;
  });
}

/** Returns the units that are enabled again. `isSafe`: they may run beside those of the cluster. */
async function enableUnits(
  files: Files,
  node: NewNode,
  stateDir: string,
  isSafe: boolean,
): Promise<readonly string[]> {
  const enabled: string[] = [];
  for (const unit of await takenUnits(files, stateDir)) {
    const problem = isSafe
      ? await node.systemctl("enable", [unit]).then(() => undefined, errorText)
      : "the cluster has a disk or a unit that only one node may use; if this unit may run twice, run `systemctl enable --now` for it";
    if (problem === undefined) enabled.push(unit);
    else node.say(`${unit} stays disabled: ${problem}`);
  }
  await replaceTakenUnits(files, stateDir, []);
  return enabled;
}

/** The secret files that systole.yaml names in its own directory. */
async function secretsIn(machine: Machine, haDir: string): Promise<readonly string[]> {
  const text = await machine.files.read(join(haDir, "systole.yaml")).then(
    (bytes) => bytes.toString(),
    () => "",
  );
  return Object.keys(await filesOf(machine, text, haDir));
}

async function saveConfiguration(machine: Machine, haDir: string, directory: string): Promise<void> {
  for (const name of ["systole.yaml", ...(await secretsIn(machine, haDir))]) {
    const path = join(directory, "ha.d", name);
    await machine.files.makeDirectory(dirname(path), 0o700);
    await machine.files.replace(path, await machine.files.read(join(haDir, name)), { mode: 0o600 });
  }
}

async function deleteConfiguration(machine: Machine, haDir: string): Promise<void> {
  const secrets = await secretsIn(machine, haDir);
  for (const name of [
    ...secrets.flatMap((one) => [`${one}.former`, one]),
    "keys",
    "systole.yaml.former",
    "systole.yaml",
  ])
    await machine.files.remove(join(haDir, name), "tree");
}

/** Brings back what the latest `init` or `join` has set aside. The names of these folders end in the time. */
async function restoreFormer(files: Files, node: NewNode, directories: readonly string[]): Promise<void> {
  const names = await Promise.all(directories.map((directory) => files.list(directory).catch(() => [])));
  const formers = names.flat().filter((name) => /^former-\d{8}T\d{6}$/.test(name));
  const latest = formers.toSorted().at(-1);
  if (latest === undefined) return;
  for (const directory of directories.filter((one) => isDirectory(files, join(one, latest)))) {
    await moveContents(files, join(directory, latest), directory);
    node.say(`moved the files of ${join(directory, latest)} back`);
  }
}

async function moveContents(files: Files, from: string, to: string): Promise<void> {
  for (const name of await files.list(from)) {
    const [source, target] = [join(from, name), join(to, name)];
    await (isDirectory(files, source) && isDirectory(files, target)
      ? moveContents(files, source, target)
      : files.rename(source, target));
  }
  await files.remove(from, "empty directory");
}

function isDirectory(files: Files, path: string): boolean {
  return orUndefined(() => files.blocking.linkInfo(path))?.isDirectory() === true;
}
