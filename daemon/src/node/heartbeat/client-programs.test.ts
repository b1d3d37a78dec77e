// Tests the programs that ha.cf starts with `respawn` and `failfast`, with real processes and with simulated ones.
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { NodeClock } from "@systole/core/node";
import { VirtualClock } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { recordingLogger } from "../../testkit/recording-logger.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { ClientSupervisor, type startClient, type SupervisorInit } from "./client-programs.js";

const own = userInfo().username;
/** Only root can run programs as another user. Without root these tests are skipped, except with CI=true. */
const cannotChangeUser = process.getuid?.() !== 0 && process.env["CI"] !== "true";
let directory: string;
let log: ReturnType<typeof recordingLogger>;
let fatal: string[];

beforeEach(() => {
  directory = temporaryDirectory();
  chmodSync(directory, 0o777);
  log = recordingLogger();
  fatal = [];
});

function supervise(changes: Partial<SupervisorInit>): ClientSupervisor {
  const supervisor = new ClientSupervisor(machine, {
    clients: [],
    environment: { HA_CURHOST: "master" },
    clock: new NodeClock(),
    log,
    fatal: (reason) => fatal.push(reason),
    ...changes,
  });
  onTestFinished(() => supervisor.stop());
  return supervisor;
}

function program(command: string, kind: "respawn" | "failfast" = "respawn", user = own) {
  return { kind, user, program: "/bin/sh", command };
}

/** Writes a shell script with `lines`, in which `$F` is the file `facts`. Returns the command that runs it. */
function script(name: string, lines: string): string {
  const path = join(directory, name);
  writeFileSync(path, `F=${join(directory, "facts")}\n${lines}\n`);
  return `/bin/sh ${path}`;
}

/** The text that the scripts have written into their file. */
const facts = () =>
  existsSync(join(directory, "facts")) ? readFileSync(join(directory, "facts"), "utf8") : "";
const names = () => log.events.map(({ event }) => event);
const written = (text: string) => vi.waitFor(() => expect(facts()).toContain(text), { timeout: 20_000 });

describe("programs of ha.cf", () => {
  it("start in order, each in its own process group, with heartbeat's environment and without input", async () => {
    const one = script(
      "one",
      'echo "one $HA_CURHOST $(readlink /proc/$$/fd/0) $(readlink /proc/$$/fd/1) $(cut -d" " -f5 /proc/$$/stat) $$" >> $F\nexec sleep 60',
    );
    const two = script("two", "echo two >> $F\nexec sleep 60");
    supervise({ clients: [program(`${one} 'an argument'`), program(two)] }).start();
    await written("two");
    await written("one");
    const [, host, input, output, group, pid] = /^one (.*)$/m.exec(facts())?.[0].split(" ") ?? [];
    expect([host, input, output]).toEqual(["master", "/dev/null", "/dev/null"]);
    expect(group).toBe(pid);
    expect(log.events.map(({ fields }) => fields["command"])).toEqual([`${one} 'an argument'`, two]);
  });

  it("stop in reverse order, and are killed if they ignore SIGTERM", async () => {
    const polite = script(
      "polite",
      "trap 'echo polite >> $F; exit 0' TERM\necho up >> $F\nwhile :; do sleep 0.05; done",
    );
    const deaf = script("deaf", "trap '' TERM\necho deaf-up >> $F\nwhile :; do sleep 0.05; done");
    const supervisor = supervise({ clients: [program(polite), program(deaf)], killAfterMs: 100 });
    supervisor.start();
    await written("deaf-up");
    await written("up\n");
    await supervisor.stop();
    expect(facts()).toContain("polite");
    const stopped = log.events.filter(({ event }) => event === "client.stopped");
    expect(stopped.map(({ fields }) => [fields["command"], fields["signal"]])).toEqual([
      [deaf, "SIGKILL"],
      [polite, null],
    ]);
    expect(names()).not.toContain("client.ended");
  });

  it.skipIf(cannotChangeUser)("run as the configured user, with the groups of that user", async () => {
    const command = script("who", 'echo "$(id -u) $(id -g) $(id -G)" >> $F\nexec sleep 60');
    supervise({ clients: [program(command, "respawn", "daemon")] }).start();
    await written("\n");
    expect(facts()).toMatch(/^1 1 1\b/);
  });

  it("are restarted until they exit with code 100", async () => {
    const command = script("again", "echo run >> $F\n[ $(wc -l < $F) -ge 2 ] && exit 100\nexit 0");
    supervise({ clients: [program(command)] }).start();
    await vi.waitFor(() => expect(names()).toContain("client.done"), { timeout: 20_000 });
    expect(facts()).toBe("run\nrun\n");
  });

  it("stop the node if a failfast program fails", async () => {
    supervise({ clients: [program("/bin/sh -c 'exit 3'", "failfast")] }).start();
    await vi.waitFor(() => expect(fatal).toHaveLength(1), { timeout: 20_000 });
    expect(fatal[0]).toContain("exited with 3");
  });

  it.skipIf(cannotChangeUser)("are reported if their user does not exist", async () => {
    const supervisor = supervise({ clients: [program("/bin/true", "respawn", "no-such-user")] });
    supervisor.start();
    await vi.waitFor(() => expect(names()).toContain("client.start-failed"), { timeout: 20_000 });
  });
});

describe("programs that end at once", () => {
  it("are started eleven times, a second apart, and then reported as an error", async () => {
    const clock = new VirtualClock();
    const startedAtMs: number[] = [];
    const startProcess: typeof startClient = async () => {
      startedAtMs.push(clock.nowMs());
      return { pid: 1, exited: Promise.resolve({ code: 0, signal: null }), signal: () => undefined };
    };
    supervise({ clients: [program("/bin/true")], clock, startProcess }).start();
    const settled = () => new Promise((resolve) => void setImmediate(resolve));
    await settled();
    while (clock.fireNext()) await settled();
    expect(startedAtMs).toEqual(Array.from({ length: 11 }, (_, index) => index * 1000));
    expect(names().at(-1)).toBe("client.respawning-too-fast");
  });
});
