// Reads the pid file, the listening sockets and the names of all files from nginx's configuration. `nginx -T` is not used, because it opens the
// sockets for a moment and fails if one of their addresses is missing, as on a standby node. Status and stop must work there, and also after an edit
// that broke the configuration.
import { readdir, readFile } from "node:fs/promises";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { matchesSegment } from "@systole/sdk";
import { readRegularFile } from "@systole/sdk/node";
import { type Listen, parseListen } from "./listen.js";
import { type Directive, parseDirectives } from "./nginx-syntax.js";

/** Built-in defaults of a binary, as `nginx -V` reports them. */
export interface NginxBuild {
  readonly binary: string;
  /** Directory to which relative paths of `pid` and `-c` refer. */
  readonly prefix: string;
  readonly configFile: string;
  readonly pidFile: string;
}

export interface NginxConfiguration {
  readonly file: string;
  readonly pidFile: string;
  /** Each socket once. */
  readonly listens: readonly Listen[];
  /** The address of each `listen`, as it is written. */
  readonly addresses: readonly string[];
  /** False if the configuration contains `daemon off`. */
  readonly daemon: boolean;
  /** False if the configuration contains `master_process off`. */
  readonly masterProcess: boolean;
  /** False if the main file cannot be read. */
  readonly isRead: boolean;
  /** Every file that nginx reads when it loads this configuration. Some may be missing. */
  readonly files: readonly string[];
  /** The directories of its pid file, and of the logs, caches and temporary files that the configuration names. */
  readonly directories: readonly string[];
}

/** @limit Resources: Files that nginx's configuration includes. The rest is not read. */
const MAX_FILES = 10_000;
/** A larger file is treated as empty. */
const MAX_FILE_BYTES = 16_777_216;
/** The blocks that can contain `listen` directives. */
const CONTEXTS: ReadonlySet<string> = new Set(["http", "stream", "mail", "server"]);
/** Directives whose argument is a file that nginx reads when it loads the configuration. */
const READS_FILE =
  /^(\w+_)?(ssl_(certificate|certificate_key|client_certificate|dhparam|crl|password_file|session_ticket_key|stapling_file|ech_file)|trusted_certificate)$/;
/** The same for scripts. Only their module knows where a relative path leads. */
const READS_SCRIPT = /^js_import$|_by_lua_file$/;

const WRITES_FILE = /^(access|error)_log$/;
const WRITES_DIRECTORY = /^\w+_(temp|cache)_path$/;
/** Not a variable, a device or a server of syslog. */
const PLAIN_PATH = /^\/(?!dev\/|proc\/)[^$]*$/;

/** The state of one pass over all files. */
interface Reading {
  /** The directories in which included files were looked for. */
  readonly listed: Set<string>;
  readonly directory: string;
  filesLeft: number;
  readonly texts: Map<string, string>;
  readonly written: Set<string>;
}

/** Reads the configuration from disk. Rejects if the main file cannot be read. Included files may be missing. */
export async function readConfiguration(
  file: string,
  build: NginxBuild,
  listed = new Set<string>(),
): Promise<NginxConfiguration> {
  const text = await readFile(file, "utf8");
  const reading: Reading = {
    directory: dirname(file),
    filesLeft: MAX_FILES,
    texts: new Map(),
    written: new Set(),
    listed,
  };
  const directives = await withIncludes(parseDirectives(text), reading);
  const pidFile = resolve(build.prefix, lastArgument(directives, "pid") ?? build.pidFile);
  const listens = directives.flatMap(listensOf);
  return {
    file,
    pidFile,
    listens: distinct(listens.flatMap(parseListen)),
    addresses: [...new Set(listens.map(([address = ""]) => address))],
    daemon: lastArgument(directives, "daemon") !== "off",
    masterProcess: lastArgument(directives, "master_process") !== "off",
    isRead: true,
    files: [file, ...reading.texts.keys()],
    directories: [...reading.written.add(dirname(pidFile))],
  };
}

/** Returns the defaults of the binary, for a configuration that cannot be read. */
export function unreadConfiguration(file: string, build: NginxBuild): NginxConfiguration {
  return {
    file,
    pidFile: resolve(build.prefix, build.pidFile),
    listens: [],
    addresses: [],
    daemon: true,
    masterProcess: true,
    isRead: false,
    files: [file],
    directories: [],
  };
}

/** Replaces `include` by the directives of the included files. Blocks that cannot contain sockets are emptied, but their files are read too. */
async function withIncludes(
  directives: readonly Directive[],
  reading: Reading,
): Promise<readonly Directive[]> {
  const expanded: Directive[] = [];
  for (const directive of directives) {
    const { name, args, block } = directive;
    if (block !== undefined) {
      const inner = await withIncludes(block, reading);
      expanded.push({ name, args, block: CONTEXTS.has(name) ? inner : [] });
    } else if (name === "include" && args[0] !== undefined) {
      for (const file of await includedFiles(args[0], reading)) {
        expanded.push(...(await withIncludes(parseDirectives(await contentOf(file, reading)), reading)));
      }
    } else {
      expanded.push(directive);
      const [path = ""] = args;
      if (WRITES_FILE.test(name) && PLAIN_PATH.test(path)) reading.written.add(dirname(path));
      if (WRITES_DIRECTORY.test(name) && PLAIN_PATH.test(path)) reading.written.add(path);
      if (READS_FILE.test(name) && /^[^$:]+$/.test(path)) {
        await contentOf(resolve(reading.directory, path), reading);
      }
      const script = READS_SCRIPT.test(name) ? args.find((one) => PLAIN_PATH.test(one)) : undefined;
      if (script !== undefined) await contentOf(script, reading);
    }
  }
  return expanded;
}

/** Returns the text of a file; empty if it cannot be read, is too large or exceeds the number of files. */
async function contentOf(file: string, reading: Reading): Promise<string> {
  if (reading.filesLeft <= 0) return "";
  reading.filesLeft -= 1;
  const cached = reading.texts.get(file);
  if (cached !== undefined) return cached;
  const text = (await readRegularFile(file, MAX_FILE_BYTES)) ?? "";
  reading.texts.set(file, text);
  return text;
}

/** The arguments of each `listen` in a block. */
function listensOf({ name, block = [] }: Directive): readonly (readonly string[])[] {
  if (!CONTEXTS.has(name) || name === "server") return [];
  return block
    .filter((inner) => inner.name === "server" && inner.block !== undefined)
    .flatMap((server) => {
      const directives = (server.block ?? []).filter((inner) => inner.name === "listen");
      // Without a `listen` a web server listens on port 80, or on 8000 when nginx does not run as root.
      if (directives.length === 0 && name === "http") return [[process.getuid?.() === 0 ? "80" : "8000"]];
      return directives.map(({ args }) => args);
    });
}

function lastArgument(directives: readonly Directive[], name: string): string | undefined {
  return directives.findLast((directive) => directive.name === name)?.args[0];
}

function distinct(listens: readonly Listen[]): readonly Listen[] {
  return [...new Map(listens.map((listen) => [JSON.stringify(listen), listen])).values()];
}

/**
 * Finds the files of an `include` directive as nginx does. Returns absolute paths, sorted by name. `pattern` is relative to `directory`. Unreadable
 * directories match nothing.
 */
async function includedFiles(pattern: string, { directory, listed }: Reading): Promise<readonly string[]> {
  const absolute = isAbsolute(pattern) ? pattern : join(directory, pattern);
  let paths = ["/"];
  for (const segment of absolute.split("/").filter((part) => part !== "")) {
    if (!/[*?[]/.test(segment)) {
      paths = paths.map((path) => join(path, segment));
      continue;
    }
    const found = await Promise.all(
      paths.map(async (path) => {
        listed.add(path);
        const names = await readdir(path).catch((): string[] => []);
        return names.filter((name) => matchesSegment(segment, name)).map((name) => join(path, name));
      }),
    );
    paths = found.flat().toSorted();
  }
  return paths;
}
