// Schema of `sync` in systole.yaml.
import type { InferOutput } from "valibot";
import type { SchemaParts } from "@systole/daemon/internal";

/** @limit Files: Groups under `sync`. */
const MAX_SYNCED_GROUPS = 16;
const MAX_SYNCED_PATHS = 64;
const PATH = "write an absolute path without `*`, such as `/etc/nginx`";
const PATTERN = 'write a name such as `"*.log"`, or an absolute path';
const COMMAND =
  "write a list of the program's absolute path and its arguments, such as `[/usr/sbin/postfix, check]`";

export function syncSchema(parts: SchemaParts) {
  const { array, atMost, check, described, list, mapping, maxLength, oneOf, optional, pipe, table, text } =
    parts;
  const { Flag, MAX_ARGUMENTS, Parameter } = parts;
  const Command = pipe(
    array(Parameter, COMMAND),
    maxLength(MAX_ARGUMENTS, `at most ${MAX_ARGUMENTS} arguments`),
    check(([program]) => program?.startsWith("/") === true, COMMAND),
  );

  const SyncedFiles = mapping({
    paths: described(
      list(
        text(PATH, /^\/[^*]*$/),
        MAX_SYNCED_PATHS,
        "paths; list their directory instead",
        "list at least one file or directory",
      ),
      "Files, and directories with everything below them, e.g. `[/etc/nginx, /etc/letsencrypt]`.",
    ),
    exclude: optional(
      list(text(PATTERN, /^(?:\/.+|[^/]+\/?)$/), MAX_SYNCED_PATHS, "patterns"),
      'Names and absolute paths that each node keeps for itself, e.g. `["*.log", /etc/nginx/conf.d/local.conf]`.',
    ),
    "per-node": optional(
      list(text(PATH, /^\/[^*]*$/), MAX_SYNCED_PATHS, "paths"),
      "Files in which each node gets its own address and name where the serving node has its own, e.g. `[/etc/haproxy/haproxy.cfg]`.",
    ),
    copy: optional(
      oneOf(["auto", "manual"], "write auto or manual"),
      "When the serving node copies its files to the others. `auto`: after each change. `manual` (default): when an operator runs `systole sync`.",
    ),
    follow: optional(
      Flag,
      "Follows the group's services: files that they begin to use are added to `paths`, and a unit that receives files loads them. `init` and `add` write it. Default: false.",
    ),
    test: optional(
      Command,
      "Program that must accept new files before they are put in place, e.g. `[/usr/sbin/postfix, check]`. Services whose agents know their files, such as `nginx`, are always tested.",
    ),
    reload: optional(
      Command,
      "Program that runs on a node after its files were replaced, e.g. `[/usr/bin/systemctl, try-reload-or-restart, postfix]`. `nginx` and `haproxy` need none, and with `follow` no unit does.",
    ),
  });

  return described(
    pipe(
      table(SyncedFiles, text(), "write a group and its files: `web: { paths: [/etc/nginx] }`"),
      atMost(MAX_SYNCED_GROUPS, "groups"),
    ),
    "Files that are kept equal on all nodes, by group, e.g. `web: { paths: [/etc/nginx], copy: auto }`. See docs/guides/sync-files.md.",
  );
}

export type SyncYaml = InferOutput<ReturnType<typeof syncSchema>>;
