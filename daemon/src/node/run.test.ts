import { EventEmitter } from "node:events";
import { mkdirSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { ClusterModel } from "@systole/core";
import { ClusterAccess, Pulse, SystoleError } from "@systole/core/ports";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { status } from "../features/status/status.js";
import { machine } from "../testkit/real-machine.js";
import { recordingTerminal } from "../testkit/recording-terminal.js";
import { sampleStatus } from "../testkit/sample-status.js";
import { makeHaDirectory, SEED_HA_CF, seedMachine, type HaDirectory } from "../testkit/seed-files.js";
import { stub } from "../testkit/stub.js";
import { temporaryDirectory } from "../testkit/temporary-directory.js";
import type { ClusterHandle } from "./control/cluster-handle.js";
import { probeSocket } from "./control/control-client.js";
import { operate } from "./control/operate.js";
import { controlSocketPath } from "./control/run-directory.js";
import type { ComposeOptions } from "./compose.js";
import { runNode } from "./run.js";
import type { Environment } from "./parts.js";
import { forDaemon, linuxHost } from "../linux/daemon-host.js";

let directory: string;
let made: HaDirectory;
let cluster: ClusterHandle;
let end: (result: Awaited<ClusterHandle["done"]>) => void;
let signals: EventEmitter;
let composed: { model: ClusterModel; options: ComposeOptions }[];
let terminal: ReturnType<typeof recordingTerminal>;
const CLIENT = { runDir: "", timeout: 5 };

beforeEach(() => {
  directory = temporaryDirectory();
  mkdirSync(join(directory, "log"));
  made = makeHaDirectory({
    "ha.cf": SEED_HA_CF.replaceAll("/var/log", join(directory, "log")).replace(
      "logfacility     local0\n",
      "",
    ),
  });
  const stop = vi.fn<ClusterHandle["stop"]>(async () => end({ exitCode: 0, reason: "stopped" }));
  const access = { watch: () => () => undefined, send: () => undefined };
  const services = { [ClusterAccess.id]: access, [Pulse.id]: { onPulse: () => undefined } };
  cluster = stub({
    status: sampleStatus,
    look: async () => undefined,
    setObstacles: () => undefined,
    fencing: stub<ClusterHandle["fencing"]>({ nodes: () => [] }),
    problemSources: new Set(),
    beforeHandovers: new Set(),
    portProbes: new Set(),
    reviews: new Set(),
    beforeMoves: new Set(),
    spans: stub<ClusterHandle["spans"]>({ restore: () => undefined, end: () => undefined }),
    access,
    composed: stub<NonNullable<ClusterHandle["composed"]>>({ get: ({ id }) => services[id] as never }),
    onRecord: () => undefined,
    onExpelled: () => undefined,
    request: () => stop().then(() => ({ ok: true, reason: "done" })),
    stop,
    done: new Promise((resolve) => (end = resolve)),
  });
  signals = new EventEmitter();
  composed = [];
  terminal = recordingTerminal();
  CLIENT.runDir = join(directory, "run");
});

function environment(compose: Environment["compose"]): Environment {
  const own = forDaemon(machine);
  const onSignal = (name: string, listener: () => void) => {
    signals.on(name, listener);
    return () => void signals.off(name, listener);
  };
  const logOptions = { consoleDescriptor: openSync(join(directory, "console"), "a") };
  return {
    machine: { ...own, process: { ...own.process, onSignal } },
    host: { ...linuxHost(undefined, logOptions), tuning: undefined },
    compose: (model, options) => {
      composed.push({ model, options });
      return compose?.(model, options) ?? Promise.resolve(cluster);
    },
    facts: seedMachine(),
  };
}

function start(compose?: Environment["compose"]): Promise<number> {
  const options = { haDir: made.path, stateDir: join(directory, "state"), runDir: CLIENT.runDir };
  return runNode(environment(compose), options, terminal);
}

async function untilAnswering(): Promise<void> {
  const path = controlSocketPath(CLIENT.runDir);
  await expect.poll(async () => (await probeSocket(machine, path)).kind).toBe("alive");
  await expect.poll(() => composed.length).toBe(1);
}

const logText = () => readFileSync(join(directory, "log/ha-log"), "utf8");

describe("systole run", () => {
  it("starts the configured cluster, answers requests, and stops in order on SIGTERM", async () => {
    const running = start();
    await untilAnswering();
    expect(composed[0]?.model.self).toBe("master");
    expect(composed[0]?.options.stateDirectory).toBe(join(directory, "state"));
    const client = recordingTerminal();
    expect(await status(machine, { runDir: CLIENT.runDir }, client)).toBe(0);
    expect(client.written.out).toContain("master is stable");
    signals.emit("SIGTERM");
    expect(await running).toBe(0);
    expect(cluster.stop).toHaveBeenCalledOnce();
    expect(readdirSync(CLIENT.runDir)).toEqual([]);
    expect(signals.eventNames()).toEqual([]);
    expect(logText()).toMatch(
      /info daemon\.starting .*\n.*info daemon\.signal signal=SIGTERM\n.*info daemon\.stopped/,
    );
    expect(logText()).not.toContain(" error ");
  });

  it("reports a stop without a result as unknown, because the groups may still run", async () => {
    const fault = cluster.done.then(() => Promise.reject(new Error("ended by a fault")));
    const running = start(() => Promise.resolve(Object.assign(cluster, { done: fault })));
    await untilAnswering();
    const client = recordingTerminal();
    expect(await operate(machine, { command: "stop" }, CLIENT, client)).toBe(124);
    expect(client.written.err).toContain("did not report whether its groups have stopped");
    await expect(running).rejects.toThrow("ended by a fault");
  });

  it("ends with the cluster's own exit code", async () => {
    const running = start();
    await untilAnswering();
    end({ exitCode: 70, reason: "an invariant does not hold" });
    expect(await running).toBe(70);
    expect(logText()).toContain('reason="an invariant does not hold"');
  });

  it("reopens its log files on SIGHUP, and continues", async () => {
    const running = start();
    await untilAnswering();
    rmSync(join(directory, "log/ha-log"));
    signals.emit("SIGHUP");
    signals.emit("SIGTERM");
    expect(await running).toBe(0);
    expect(logText()).toContain("daemon.signal signal=SIGHUP");
  });

  it("prints every problem and exits with 6 if the configuration has errors", async () => {
    made.write("ha.cf", "keepalve 2\n");
    expect(await start()).toBe(6);
    expect(terminal.written.err).toContain('did you mean "keepalive"?');
    expect(terminal.written.err).toContain("    ^~~~~~~~\n");
    expect(terminal.written.err).toMatch(
      /not started, because the configuration has \d errors, \d warnings?\.\n$/,
    );
    expect(composed).toEqual([]);
  });

  it("logs warnings and starts", async () => {
    made.write("authkeys", "auth 1\n1 crc\n");
    made.write("systole.yaml", "security: { insecure: true }\n");
    const running = start();
    await untilAnswering();
    signals.emit("SIGTERM");
    expect(await running).toBe(0);
    expect(logText()).toMatch(
      /warn config\.warning code=authkeys\.crc file=\S+ line=2 message="crc stops no attacker/,
    );
  });

  it("refuses to start beside another daemon, and writes nothing to its journal", async () => {
    const running = start();
    await untilAnswering();
    const journal = () => readFileSync(join(directory, "state/journal/journal.jsonl"), "utf8");
    await expect.poll(journal).toContain("daemon.starting");
    const before = journal();
    await expect(start()).rejects.toMatchObject({ code: "CONTROL_REFUSED", details: { exitCode: 108 } });
    expect(journal()).toBe(before);
    expect(composed).toHaveLength(1);
    signals.emit("SIGTERM");
    expect(await running).toBe(0);
  });

  it("can be stopped while it starts", async () => {
    const running = start(
      (_model, { signal }) =>
        new Promise((_resolve, reject) => {
          signal.addEventListener("abort", () => reject(new Error("aborted")));
        }),
    );
    await untilAnswering();
    signals.emit("SIGTERM");
    expect(await running).toBe(0);
  });

  it("removes its socket and logs the reason if the cluster cannot start", async () => {
    const failure = new SystoleError("TRANSPORT_START_FAILED", "no socket");
    await expect(start(() => Promise.reject(failure))).rejects.toBe(failure);
    expect(readdirSync(CLIENT.runDir)).toEqual([]);
    expect(logText()).toContain('error daemon.failed error="no socket (TRANSPORT_START_FAILED)"');
    // Without this entry the next daemon would report that this one was killed.
    expect(readFileSync(join(directory, "state/journal/journal.jsonl"), "utf8")).toContain("daemon.failed");
  });
});
