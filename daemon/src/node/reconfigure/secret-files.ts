// The secret files of a configuration: those below its directory that it names. Plugins and agents do not read the operator's file, which may have an
// edit that was not applied. They read a symbolic link in the run directory, which leads to the content that the revision names, in the state directory.
// It leads to the operator's file if the revision names none: before the first `apply`, and for the files under `overrides`.
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import type { ClusterModel } from "@systole/core";
import type { Files } from "@systole/core/files";
import { isRecord } from "@systole/core/ports";
import { orUndefined } from "../../kit/or-undefined.js";
import type { GoodConfig } from "../config/read-config.js";
import type { DaemonContext } from "../peers/service.js";
import type { SettingChange } from "./change-log.js";
import { type Revision, digestOf } from "./revision.js";

export type Directories = DaemonContext["directories"];
/** By the path below the directory of the configuration. */
export type Digests = Revision["files"];

export const linkDirectory = (runDirectory: string): string => resolve(runDirectory, "applied");

/** The path below the directory of the configuration. Undefined: the file is elsewhere, and the operator's to copy. */
export function secretName(path: string, haDirectory: string): string | undefined {
  const name = relative(haDirectory, resolve(haDirectory, path));
  return name === "" || name.startsWith("..") ? undefined : name;
}

/** The digest of 1.2, which is that of the content in base64. */
const digestOfContent = (content: Buffer): string => digestOf(content.toString("base64"));

/** Of the operator's files. One that cannot be read is left out. */
export async function digestsOf(
  files: Files,
  haDirectory: string,
  names: readonly string[],
): Promise<Digests> {
  const digests: Digests = {};
  for (const name of names) {
    const content = await files.read(join(haDirectory, name)).catch(() => undefined);
    if (content !== undefined) digests[name] = digestOfContent(content);
  }
  return digests;
}

/** The secret files that plugins get when the daemon starts. A new content needs a new daemon. */
export function startFilesOf({ plugins }: ClusterModel, haDirectory: string): ReadonlySet<string> {
  const names = new Set<string>();
  withPaths(plugins, haDirectory, false, (name) => (names.add(name), name));
  return names;
}

export class SecretFiles {
  constructor(
    private readonly files: Files,
    private readonly directories: Directories,
  ) {}

  /** The model for plugins and agents. The web UI is a process of its own, and gets copies. */
  linked(model: ClusterModel, each?: (name: string) => void): ClusterModel {
    const { ha } = this.directories;
    const linkOf = (name: string): string => (each?.(name), this.linkOf(name));
    const parts = Object.entries(model).map(([key, part]) => [
      key,
      key === "web" ? part : withPaths(part, ha, key !== "plugins", linkOf),
    ]);
    return Object.fromEntries(parts) as ClusterModel;
  }

  /** Makes the links of a daemon that starts. Returns the digests of the contents that its plugins get. */
  async start(loaded: GoodConfig, revision: Revision | undefined): Promise<Digests> {
    const { ha } = this.directories;
    const shared = sharedAmong(revision?.files ?? {}, loaded.ownFiles ?? []);
    const stored = Object.fromEntries(Object.entries(shared).filter(([, digest]) => this.has(digest)));
    this.link(loaded.model, stored);
    return { ...(await digestsOf(this.files, ha, [...startFilesOf(loaded.model, ha)])), ...stored };
  }

  /** Points each secret file's link to the content in `digests`. Existing links named in `kept` stay. */
  link(model: ClusterModel, digests: Digests, kept: ReadonlySet<string> = new Set()): void {
    const { blocking } = this.files;
    this.linked(model, (name) => {
      const [link, digest] = [this.linkOf(name), digests[name]];
      const target = digest === undefined ? join(this.directories.ha, name) : this.placeOf(digest);
      const present = orUndefined(() => blocking.readLink(link));
      if (present === target || (present !== undefined && kept.has(name))) return;
      blocking.makeDirectory(dirname(link), 0o700);
      blocking.remove(`${link}.new`);
      blocking.link("symbolic", target, `${link}.new`);
      blocking.rename(`${link}.new`, link);
    });
  }

  has(digest: string | undefined): boolean {
    return digest !== undefined && this.files.blocking.exists(this.placeOf(digest));
  }

  /** Of the operator's file. */
  async digestOf(name: string): Promise<string | undefined> {
    return (await digestsOf(this.files, this.directories.ha, [name]))[name];
  }

  /** Undefined: this node does not have that content, neither stored nor in the operator's file. */
  async content(name: string, digest: string): Promise<Buffer | undefined> {
    const { ha } = this.directories;
    for (const path of [this.placeOf(digest), join(ha, secretName(name, ha) ?? "")]) {
      const content = await this.files.read(path).catch(() => undefined);
      if (content !== undefined && digestOfContent(content) === digest) return content;
    }
    return undefined;
  }

  async store(content: Buffer): Promise<void> {
    const place = this.placeOf(digestOfContent(content));
    await this.files.makeDirectory(dirname(place), 0o700);
    await this.files.replace(place, content, { mode: 0o600 });
  }

  /** Gives the operator's file a stored content. What it had stays as `FILE.former`. */
  async restore(name: string, digest: string): Promise<void> {
    const { ha } = this.directories;
    const path = join(ha, secretName(name, ha) ?? "");
    const [content, former] = [
      await this.content(name, digest),
      await this.files.read(path).catch(() => undefined),
    ];
    if (content === undefined) return;
    await this.files.makeDirectory(dirname(path), 0o700);
    if (former !== undefined) await this.files.replace(`${path}.former`, former, { mode: 0o600 });
    await this.files.replace(path, content, { mode: 0o600 });
  }

  /** Deletes the contents that neither the revision nor a link needs. */
  async prune({ files: digests }: Revision): Promise<void> {
    const directory = this.placeOf("");
    const linked = Object.keys(digests).map((name) =>
      orUndefined(() => this.files.blocking.readLink(this.linkOf(name))),
    );
    for (const digest of await this.files.list(directory).catch(() => []))
      if (!Object.values(digests).includes(digest) && !linked.includes(this.placeOf(digest)))
        await this.files.remove(this.placeOf(digest));
  }

  private placeOf(digest: string): string {
    return join(this.directories.state, "secrets", basename(digest));
  }

  /** The link has the whole path of the file, so that a message about it still names the file. */
  private linkOf(name: string): string {
    return join(linkDirectory(this.directories.run), this.directories.ha, name);
  }
}

/** Without those that the node has of its own. */
export function sharedAmong(digests: Digests, own: readonly string[]): Digests {
  return Object.fromEntries(Object.entries(digests).filter(([name]) => !own.includes(name)));
}

/** For a plan and the history. A file that is new shows as the setting that names it. */
export function changedFiles(was: Digests, is: Digests, haDirectory: string, after: string): SettingChange[] {
  return Object.keys(is)
    .filter((name) => (was[name] ?? is[name]) !== is[name])
    .map((name) => ({ path: ["file", join(haDirectory, name)], before: "an earlier content", after }));
}

/** Replaces the paths of secret files in a part of the model. A `key` may be the secret itself, so only a full path counts there. */
function withPaths(
  part: unknown,
  ha: string,
  mayBeRelative: boolean,
  linkOf: (name: string) => string,
): unknown {
  const replaced = (path: unknown, isPath: boolean): unknown => {
    const name = typeof path === "string" && (isPath || isAbsolute(path)) ? secretName(path, ha) : undefined;
    return name === undefined ? path : linkOf(name);
  };
  const walk = (value: unknown, parent = ""): unknown => {
    if (Array.isArray(value)) return value.map((one) => walk(one));
    if (!isRecord(value) || (parent === "parameters" && mayBeRelative)) return value;
    const entries = Object.entries(value);
    return Object.fromEntries(
      entries.map(([key, one]) => {
        if (typeof one !== "string") return [key, walk(one, key)];
        if (parent === "parameterFiles") return [key, replaced(one, true)];
        if (key === "file") return [key, entries.length === 1 ? replaced(one, mayBeRelative) : one];
        return [key, ["ca", "cert", "key"].includes(key) ? replaced(one, false) : one];
      }),
    );
  };
  return walk(part);
}
