// Test fixture: a shell script that answers as systemctl(1) and org.freedesktop.systemd1(5) document, for machines without systemd.
import { mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Knows only the unit `web.service`, whose state is in the file `active`. Files such as `start-fails` make commands fail. Each call adds a line to
 * the file `calls`. Files are replaced by renaming, because a call that runs meanwhile must not read an empty one.
 */
const SCRIPT = `#!/bin/sh
here=$(dirname "$0")
echo "$@" >> "$here/calls"
[ -e "$here/no-systemd" ] && {
  echo "System has not been booted with systemd as init system (PID 1). Can't operate." >&2
  echo "Failed to connect to bus: Host is down" >&2
  exit 1
}
for unit; do :; done
become() { echo "$1" > "$here/active.$$" && mv "$here/active.$$" "$here/active"; }
show() {
  echo "Id=$unit"
  printf 'LoadState=%s\\nActiveState=%s\\nSubState=%s\\nResult=%s\\n' "$1" "$2" "$3" "$4"
  printf 'UnitFileState=%s\\nDescription=%s\\nFragmentPath=%s\\nLoadError=\\n' "$5" "$6" "$7"
  group=; [ "$2" = active ] || [ -e "$here/has-survivors" ] && group=/system.slice/web.service
  echo "ControlGroup=$group"
}
case $1 in
  list-unit-files)
    echo "web.service                disabled enabled"
    echo "getty@.service             enabled  enabled"
    echo "alias.service              alias    -"
    exit 0 ;;
  show)
    [ "$unit" = web.service ] || { show not-found inactive dead success "" "$unit" ""; exit 0; }
    cat "$here/properties" 2>/dev/null
    active=$(cat "$here/active"); sub=running; result=success
    case $active in
      *:*) sub=\${active#*:}; active=\${active%%:*} ;;
      inactive) sub=dead ;;
      failed) sub=failed; result=exit-code ;;
    esac
    show "$(cat "$here/load")" "$active" "$sub" "$result" "$(cat "$here/file")" "A web server" /lib/systemd/system/web.service
    exit 0 ;;
  start)
    [ -e "$here/slow" ] && { become activating:start; sleep 60; }
    [ -e "$here/start-fails" ] && {
      become failed
      echo "Job for web.service failed because the control process exited with error code." >&2
      echo 'See "systemctl status web.service" and "journalctl -xeu web.service" for details.' >&2
      exit 1
    }
    if [ -e "$here/oneshot" ]; then become inactive; else become active; fi ;;
  stop)
    [ -e "$here/stop-hangs" ] && sleep 60
    [ -e "$here/stop-fails" ] && { echo "Failed to stop web.service: Access denied" >&2; exit 4; }
    if [ -e "$here/dies-in-stop" ] || [ -e "$here/has-survivors" ] || [ "$(cat "$here/active")" = failed ]
    then become failed; else become inactive; fi ;;
  reset-failed) become inactive ;;
esac
`;

export interface ScriptedSystemctl {
  readonly program: string;
  /** Returns for example `active`, `inactive`, `failed`, `activating:start`, `activating:auto-restart` or `deactivating:stop-sigterm`. */
  state(): Promise<string>;
  set(name: "active" | "load" | "file" | "properties", value: string): Promise<void>;
  /** Makes a command fail, or behave in another unusual way, from now on. */
  simulate(
    fault:
      | "start-fails"
      | "stop-fails"
      | "stop-hangs"
      | "slow"
      | "oneshot"
      | "dies-in-stop"
      | "has-survivors"
      | "no-systemd",
  ): Promise<void>;
  /** Returns the verbs of all calls, in order. */
  calls(): Promise<readonly string[]>;
  close(): Promise<void>;
}

export async function openScriptedSystemctl(): Promise<ScriptedSystemctl> {
  const directory = await mkdtemp(join(tmpdir(), "systole-systemctl-"));
  const write = async (name: string, text: string): Promise<void> => {
    await writeFile(join(directory, `${name}.new`), text);
    await rename(join(directory, `${name}.new`), join(directory, name));
  };
  const read = async (name: string) => (await readFile(join(directory, name), "utf8").catch(() => "")).trim();
  const program = join(directory, "systemctl");
  await writeFile(program, SCRIPT, { mode: 0o755 });
  await write("active", "inactive\n");
  await write("load", "loaded\n");
  await write("file", "disabled\n");
  return {
    program,
    state: () => read("active"),
    set: (name, value) => write(name, `${value}\n`),
    simulate: (fault) => write(fault, ""),
    calls: async () => (await read("calls")).split("\n").map((line) => line.split(" ")[0] ?? ""),
    close: () => rm(directory, { recursive: true, force: true }),
  };
}
