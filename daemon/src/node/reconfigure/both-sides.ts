// Two nodes without a majority may each apply a change while they are apart. Both commands have succeeded, so both changes must stay if they can. Pure.
import type { Own } from "./questions.js";
import { overlaps } from "./stale-file.js";
import { changesBetween, differences, withChanges } from "./start-settings.js";

/** Undefined: they have changed the same setting, or the members, so an operator must choose. `base`: what both had before. */
export function withBothChanges(base: Own, kept: Own, other: Own): Own | undefined {
  const [ours = [], theirs = []] = [kept, other].map(({ text, files }) => [
    ...changesBetween(base.text, text),
    ...differences({ file: base.files }, { file: files }),
  ]);
  const isDisputed =
    ours.some((one) => theirs.some(({ path }) => overlaps(one.path, path))) ||
    [...ours, ...theirs].some(({ path }) => path[0] === "nodes" || path[0] === "arbiter");
  if (isDisputed) return undefined;
  const theirFiles = Object.entries(other.files).filter(([name, digest]) => base.files[name] !== digest);
  return {
    text: withChanges(
      kept.text,
      theirs.filter(({ path }) => path[0] !== "file"),
    ),
    files: { ...kept.files, ...Object.fromEntries(theirFiles) },
  };
}
