// What this machine has of the files and locales that a database needs.
import { join, resolve } from "node:path";
import { runAsServer } from "./environment.js";
import type { Installation } from "./installation.js";

/** In a process of its own, because a directory of the archive may hang. */
const LOOK = `PATH=/usr/bin:/bin LC_ALL=C; echo "library $(getconf GNU_LIBC_VERSION)"; locale -a | sed 's/^/locale /'
for path; do
  [ -e "$path" ] || continue
  case $path in *.so) ldd "$path" | awk '/not found/ { print "unloadable", $1; bad = 1 } END { exit bad }' || continue; esac
  printf 'file %s\\n' "$path"
done`;
/** Where builds keep their libraries, seen from their programs. */
const LIBRARY_DIRECTORIES = ["../lib", "../lib/postgresql", "../lib64/pgsql", "../lib64", "../lib/pgsql"];

export interface Needs {
  readonly files: readonly string[];
  readonly locales: readonly string[];
  /** Such as `glibc 2.36`. Absent: it sorts no text. */
  readonly library?: string | undefined;
}

/** Those of `wanted` that this machine has, its own C library, and the `dependencies` of libraries that it lacks. */
export async function presentOf(
  here: Installation,
  wanted: Needs,
  signal: AbortSignal,
): Promise<Needs & { readonly dependencies: readonly string[] }> {
  const lines = (await runAsServer(here, ["/bin/sh", "-c", LOOK, "sh", ...wanted.files], signal)).split("\n");
  const said = (word: string): string[] =>
    lines.flatMap((line) => (line.startsWith(`${word} `) ? line.slice(word.length + 1) : []));
  const plain = (locale: string): string => locale.toLowerCase().replaceAll("-", "");
  const locales = said("locale").map(plain);
  return {
    files: said("file"),
    dependencies: said("unloadable"),
    locales: wanted.locales.filter((locale) => locales.includes(plain(locale))),
    library: wanted.locales.every((locale) => /^(?:C|POSIX)\b/.test(locale)) ? undefined : said("library")[0],
  };
}

/** Each continues "it lacks". */
export async function lacksOf(
  here: Installation,
  needs: Needs,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { files, dependencies, locales, library } = await presentOf(here, needs, signal);
  return [
    ...dependencies,
    ...needs.files.flatMap((path) =>
      files.includes(path) ? [] : dependencies.length > 0 ? `a usable ${path}` : path,
    ),
    ...needs.locales.flatMap((locale) => (locales.includes(locale) ? [] : `the locale ${locale}`)),
    ...(needs.library && library && library !== needs.library
      ? [`${needs.library}, which has sorted the indexes, so with its ${library} queries could miss rows`]
      : []),
  ];
}

/** The paths at which the server looks for a library. Empty: they are not known. */
export async function libraryPaths(
  { account, paths }: Installation,
  name: string,
  searchPath = "$libdir",
): Promise<readonly string[]> {
  const places = name.includes("/")
    ? [name]
    : searchPath.split(":").map((directory) => `${directory}/${name}`);
  for (const directory of LIBRARY_DIRECTORIES.map((one) => join(paths.programs, one)))
    if (await account.exists(join(directory, "plpgsql.so")))
      return places
        .map((path) => resolve(paths.data, path.replace("$libdir", directory)))
        .flatMap((path) => [`${path}.so`, path]);
  return [];
}

/** The paths at which the program of an archive command may be, and the directory to which it writes. */
export function archivePaths(command: string): readonly string[] {
  const programs = [...command.matchAll(/(?:^|[;&|])\s*([\w./-]+)/g)].flatMap(([, name = ""]) =>
    ["/usr/local/bin", "/usr/bin"].map((directory) => resolve(directory, name)),
  );
  return [...programs, ...(command.match(/(?<=[\s">])\/[\w./-]+(?=\/%f)/g) ?? [])];
}
