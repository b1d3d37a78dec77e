// Configuration directories for tests: a two-node cluster with nginx, as its node `master` has them, and a fake of that machine.
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Logger, loggerOf } from "@systole/core/ports";
import { loadConfig } from "./load-config.js";
import { factsOf, type MachineFacts } from "../node/config/machine-facts.js";
import { isGood, type LoadedConfig } from "../node/config/read-config.js";
import { runningBy } from "../node/reconfigure/configuration-change.js";
import { examine } from "../node/reconfigure/examine.js";
import { RunningConfiguration } from "../node/reconfigure/running-configuration.js";
import { machine } from "./real-machine.js";
import { temporaryDirectory } from "./temporary-directory.js";

export const SEED_HA_CF = `debugfile /var/log/ha-debug
logfile /var/log/ha-log
logfacility     local0
keepalive 2
deadtime 30
warntime 10
initdead 120
udpport 694
ucast eth0 10.10.180.222
auto_failback on
node master
node cluster1
ping 10.10.180.1
respawn hacluster /usr/local/heartbeat/libexec/heartbeat/ipfail
`;
export const SEED_AUTH_KEYS = "auth 3\n#1 crc\n#2 sha1 HI!\n3 md5 Hello!\n";
export const SEED_HA_RESOURCES = "master 10.10.180.220/24/eth0:0 nginx\n";

export interface HaDirectory {
  readonly path: string;
  /** Writes one of the files; authkeys and keys get mode 0600. */
  write(name: string, text: string | Uint8Array): void;
}

/** Makes a directory with the seed files, for one test. `overrides` replaces the text of a file; undefined leaves the file out. */
export function makeHaDirectory(overrides: Readonly<Record<string, string | undefined>> = {}): HaDirectory {
  const path = temporaryDirectory();
  const write = (name: string, text: string | Uint8Array) => {
    mkdirSync(join(path, name, ".."), { recursive: true });
    writeFileSync(join(path, name), text);
    chmodSync(join(path, name), name === "authkeys" || name.endsWith(".key") ? 0o600 : 0o644);
  };
  const files = {
    "ha.cf": SEED_HA_CF,
    authkeys: SEED_AUTH_KEYS,
    haresources: SEED_HA_RESOURCES,
    ...overrides,
  };
  for (const [name, text] of Object.entries(files)) if (text !== undefined) write(name, text);
  return { path, write };
}

/** Makes a directory in which systole.yaml is the whole configuration, with the key file that it names. */
export function makeWholeDirectory(
  systoleYaml: string,
  files: Readonly<Record<string, string>> = {},
): HaDirectory {
  const withoutHeartbeatFiles = { "ha.cf": undefined, authkeys: undefined, haresources: undefined };
  return makeHaDirectory({
    ...withoutHeartbeatFiles,
    "cluster.key": "Hello!\n",
    "systole.yaml": systoleYaml,
    ...files,
  });
}

/** The same configuration as the three seed files. */
export const SEED_SYSTOLE_YAML = `cluster: seed
timings: { keepalive: 2s, deadtime: 30s, warntime: 10s, initdead: 120s }
nodes:
  master: { address: 10.10.180.221 }
  cluster1: { address: 10.10.180.222 }
media:
  - unicast: { interface: eth0 }
  - ping: 10.10.180.1
authentication: { method: md5, key: { file: cluster.key } }
groups:
  web:
    resources: [10.10.180.220/24/eth0:0, nginx]
    prefer: [master, cluster1]
    failback: auto
`;

/** A machine with the name `master`, eth0 and no init scripts. */
export function seedMachine(changes: Partial<MachineFacts> = {}): MachineFacts {
  return {
    ...factsOf(machine),
    hostname: () => "master",
    interfaceExists: (name) => name === "eth0",
    interfaceCalled: (name) => name,
    addressOf: () => undefined,
    isOwnAddress: () => false,
    hasAddress: () => false,
    isDevice: (path) => path === "/dev/ttyS0",
    isVirtual: () => false,
    processors: () => 2,
    initDirectory: "/nowhere/init.d",
    ...changes,
  };
}

/** The configuration in a directory, as `seedMachine` reads it. */
export function loadedFrom({ path }: HaDirectory, changes: Partial<MachineFacts> = {}): LoadedConfig {
  return loadConfig(machine, { haDirectory: path, facts: seedMachine(changes) });
}

const SILENT = loggerOf(() => undefined);

/** The configuration of a daemon that was started with the files of a directory. */
export function runningIn(
  haDirectory: string,
  log: Logger = SILENT,
  by = examine.bind(undefined, machine),
): RunningConfiguration {
  const [options, facts] = [{ haDirectory, node: "master" }, seedMachine()];
  const loaded = loadConfig(machine, { ...options, facts });
  if (!isGood(loaded)) throw new Error(JSON.stringify(loaded.problems));
  return new RunningConfiguration(machine, {
    options,
    running: runningBy(loaded),
    examine: (request) => by(request, facts),
    log,
    holds: () => undefined,
  });
}
