// Runs systole-web.service as the key `web` says. All that it writes is below /run, so after a boot the daemon starts the web UI again.
//
// The unit has no privileges. Its web.yml, with the key and the hashes, is in a folder that everybody may read, inside one that only root may enter.
// systemd mounts the inner folder for this unit alone, which so gets a new certificate or password without a restart.
import { dirname, join, resolve } from "node:path";
import { commandLine } from "@systole/core/command-lines";
import type { Files } from "@systole/core/files";
import { errnoOf, errorText } from "@systole/core/ports";
import { Systemctl } from "@systole/sdk/node";
import {
  type Machine,
  operatorSocketPath,
  orUndefined,
  readerSocketPath,
  timeLimit,
} from "@systole/daemon/internal/host";
import { DEFAULT_RUN_DIRECTORY } from "@systole/daemon/internal";
import { deleteUnusedFiles } from "./secret-files.js";
import { DEFAULT_PORT, type WebYaml } from "./settings.js";

const UNIT = "systole-web.service";
/** Its name sorts after `override.conf`, which an earlier set-up may have left. */
const DROP_IN = `/run/systemd/system/${UNIT}.d/zz-systole.conf`;
const SYSTEMCTL_MS = 60_000;

/** `missing`: there is no systemd, or it lacks the unit. `foreign`: somebody else has started or enabled it. */
export type UnitState = "missing" | "foreign" | "free" | "ours";

export class UiUnit {
  private readonly outer: string;
  private readonly webYml: string;

  constructor(
    private readonly machine: Machine,
    private readonly directories: { readonly ha: string; readonly run: string },
  ) {
    this.outer = join(directories.run, "web");
    this.webYml = join(this.outer, "files", "web.yml");
  }

  async state(): Promise<UnitState> {
    if (this.isOurs()) return "ours";
    const signal = timeLimit(this.machine.clock, SYSTEMCTL_MS);
    if (!this.isOfMachine() || !(await this.machine.systemd.hasService(UNIT, signal))) return "missing";
    const shown = await this.systemctl("show", "--property=ActiveState,UnitFileState");
    return /=(?:activ|enabled)/.test(shown) ? "foreign" : "free";
  }

  /** Returns whether the content has changed. Throws if a file of `web` cannot be read. */
  async writeWebYml({ cert, key, users }: WebYaml): Promise<boolean> {
    const read = (path: string): Promise<string> =>
      readNamedFile(this.machine.files, resolve(this.directories.ha, path));
    const hashes = Object.entries(users).map(async ([name, { file }]) => [name, (await read(file)).trim()]);
    const basic_auth_users: unknown = Object.fromEntries(await Promise.all(hashes));
    const tls_server_config = { cert: await read(cert), key: await read(key) };
    await this.machine.files.makeDirectory(this.outer, 0o700);
    return update(this.machine.files, this.webYml, JSON.stringify({ tls_server_config, basic_auth_users }));
  }

  /** What an operator runs where there is no unit. */
  commandLine(web: WebYaml): string {
    const runDir = this.isOfMachine() ? "" : ` ${commandLine`--run-dir ${this.directories.run}`}`;
    const options = optionsOf(web, this.webYml).map(([name, value]) => commandLine`--${name} ${value}`);
    return `systole web${runDir} --listen :${web.port ?? DEFAULT_PORT} ${options.join(" ")}`;
  }

  /** Restarts the unit if its options have changed. With `starts` it is also started if somebody has stopped it. */
  async configure(web: WebYaml, starts: boolean): Promise<void> {
    const { run } = this.directories;
    const sockets = [
      readerSocketPath(run),
      ...(operatorsOf(web).length > 0 ? [operatorSocketPath(run)] : []),
    ];
    const groups = sockets.flatMap(
      (path) => orUndefined(() => this.machine.files.blocking.info(path))?.gid ?? [],
    );
    const options = optionsOf(web, join(this.outer, "web.yml")).map(([name, value]) => `--${name} ${value}`);
    const text = `# Written by the daemon, from the key web of systole.yaml.
[Service]
Environment=LISTEN=:${web.port ?? DEFAULT_PORT} "OPTIONS=${options.join(" ")}"
BindReadOnlyPaths=${dirname(this.webYml)}:${this.outer}
SupplementaryGroups=
SupplementaryGroups=${groups.join(" ")}
`;
    const isChanged = await update(this.machine.files, DROP_IN, text);
    if (isChanged) await this.systemctl("daemon-reload");
    // The unit is ordered after the daemon, which may still be starting.
    if (isChanged || starts) await this.systemctl(isChanged ? "restart" : "start", "--no-block");
  }

  /** Stops the web UI and deletes its files, unless somebody else has set it up. */
  async remove(): Promise<void> {
    if (this.isOurs()) {
      await this.systemctl("stop");
      await this.machine.files.remove(DROP_IN);
      await this.machine.files.remove(dirname(DROP_IN), "empty directory").catch(() => undefined);
      await this.systemctl("daemon-reload");
    }
    await this.machine.files.remove(this.outer, "tree");
    await deleteUnusedFiles(this.machine.files, this.directories.ha, undefined);
  }

  /** The unit asks only the daemon with the usual directory. */
  private isOfMachine(): boolean {
    return resolve(this.directories.run) === DEFAULT_RUN_DIRECTORY;
  }

  private isOurs(): boolean {
    return this.isOfMachine() && this.machine.files.blocking.exists(DROP_IN);
  }

  private async systemctl(...words: readonly string[]): Promise<string> {
    const args = words[0] === "daemon-reload" ? words : [...words, UNIT];
    const done = await new Systemctl(this.machine.processes).ask(
      args,
      timeLimit(this.machine.clock, SYSTEMCTL_MS),
    );
    if (!done.ok) throw new Error(done.answer.reason);
    return done.value;
  }
}

export function operatorsOf({ users }: WebYaml): readonly string[] {
  return Object.keys(users).filter((name) => users[name]?.actions === true);
}

function optionsOf(web: WebYaml, webYml: string): readonly (readonly [name: string, value: string])[] {
  const operators = operatorsOf(web).map((name) => ["operator", name] as const);
  return [["web-config", webYml], ...operators, ...(web.probes ?? []).map((url) => ["probe", url] as const)];
}

export function readNamedFile(files: Files, path: string): Promise<string> {
  return files.text(path).catch((cause: unknown) => {
    const what = errnoOf(cause) === "ENOENT" ? "is missing" : `cannot be read: ${errorText(cause)}`;
    throw new Error(`${path} ${what}`, { cause });
  });
}

/** Returns whether the file had another content. */
async function update(files: Files, path: string, text: string): Promise<boolean> {
  if ((await files.text(path).catch(() => undefined)) === text) return false;
  await files.makeDirectory(dirname(path), 0o755);
  await files.replace(path, text, { mode: 0o644, durable: false });
  return true;
}
