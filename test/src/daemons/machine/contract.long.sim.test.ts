// Holds the adapters for Linux and those of the simulator to the same behaviour.
import { once } from "node:events";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import type { BlockingFiles, FileInfo, Files } from "@systole/core/files";
import { errnoOf } from "@systole/sdk";
import { Random } from "@systole/sim";
import { describe, expect, it, onTestFinished } from "vitest";
import { forDaemon } from "../../../../daemon/dist/linux/daemon-host.js";
import { machine as linux } from "../../../../daemon/dist/testkit/real-machine.js";
import { firstSeeds, seeds } from "../../seeds.js";
import { daemons } from "../in-test.js";
import type { SimulatedMachine } from "./machine.js";
import { after, type Machine, pause, type Socket } from "./product.js";

type Work<Value> = (machine: Machine, directory: string) => Promise<Value>;

function onLinux<Value>(work: Work<Value>): Promise<Value> {
  const directory = realpathSync(mkdtempSync(`${tmpdir()}/systole-contract-`));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return work(forDaemon(linux), directory);
}

function portsOn(host: SimulatedMachine): Machine {
  return host.start({ words: ["sleep", "9999"], env: {}, out() {}, err() {} })?.ports as Machine;
}

async function simulated<Value>(work: Work<Value>): Promise<Value> {
  const { alpha, world } = await daemons(0);
  return world.until(work(portsOn(alpha), "/root"));
}

const never = new AbortController().signal;
const shown = (info: FileInfo) => [info.mode & 0o170700, info.isFile() && info.size];

/** The results and error codes of random calls on a few names. */
const randomCalls =
  (seed: number): Work<unknown[]> =>
  async (machine, directory) => {
    const [random, results] = [new Random(seed), [] as unknown[]];
    const name = () => random.pick(["a", "b", "c", "a/a", "a/b", "b/a"]);
    const calls: Record<string, (files: Files | BlockingFiles, path: string) => unknown> = {
      text: (files, path) => files.text(path),
      exists: (files, path) => files.exists(path),
      info: async (files, path) => shown(await files.info(path)),
      linkInfo: async (files, path) => shown(await files.linkInfo(path)),
      list: async (files, path) => (await files.list(path)).toSorted(),
      write: (files, path) =>
        files.write(path, name(), { how: random.pick(["create", "overwrite", "append"] as const) }),
      replace: (_files, path) => machine.files.replace(path, name(), { mode: 0o600 }),
      // Node.js reports several codes for a link in the way.
      makeDirectory: (files, path) =>
        Promise.resolve()
          .then(() => files.makeDirectory(path))
          .catch(() => "fails"),
      link: (files, path) => files.link("symbolic", name(), path),
      readLink: (files, path) => files.readLink(path),
      realPath: (files, path) => files.realPath(path),
      change: (files, path) => files.change(path, { mode: 0o700 }),
      rename: (files, path) => files.rename(path, `${directory}/${name()}`),
      remove: (files, path) => files.remove(path, random.pick(["file", "empty directory"] as const)),
      removeTree: (files) => files.remove(`${directory}/${name()[0]}`, "tree"),
      async open(files, path) {
        const how = random.pick(["read", "directory", "name"] as const);
        const file = await files.open(path, how, { followsLink: random.chance(0.5) });
        try {
          return how === "read"
            ? [await file.read(1), await file.read(2, 0), await file.readAll()].join()
            : [shown(await file.info()), await files.readLink(file.path)];
        } finally {
          await file.close();
        }
      },
    };
    for (let step = 0; step < 300; step += 1) {
      const [[call, perform], files, path] = [
        random.pick(Object.entries(calls)),
        random.pick([machine.files, machine.files.blocking]),
        name(),
      ];
      const result = await Promise.resolve()
        .then(() => perform(files, `${directory}/${path}`))
        .catch(errnoOf);
      results.push(`${call} ${path}: ${String(result).replaceAll(directory, "")}`);
    }
    return results;
  };

it.each(seeds(firstSeeds(8)))(
  "both adapters answer the random calls of seed %i on files alike",
  async (seed) => expect(await simulated(randomCalls(seed))).toEqual(await onLinux(randomCalls(seed))),
);

describe.each([
  ["Linux", onLinux],
  ["the simulator", simulated],
] as const)("on %s", (_name, on) => {
  it("timers fire in order, not early, and not after they were cancelled", () =>
    on(async ({ clock }) => {
      const [beganMs, fired] = [clock.nowMs(), [] as number[]];
      const cancels = [200, 1, 10].map((ms) => after(clock, ms, () => fired.push(ms)));
      cancels[2]?.();
      await pause(clock, 220);
      expect([fired, clock.nowMs() - beganMs >= 220]).toEqual([[1, 200], true]);
    }));

  it("a watch reports a replaced file", () =>
    on(async ({ files }, directory) => {
      const seen = new Promise((resolve) =>
        onTestFinished(files.watch(directory, (name) => name === "a" && resolve(name))),
      );
      await files.replace(`${directory}/a`, "", { mode: 0o600 });
      expect(await seen).toBe("a");
    }));

  it("programs read, write, fail, are missing, and are ended at their time limit", () =>
    on(async ({ processes }) => {
      const run = (command: string, more = {}) =>
        processes.run({ command, args: [], timeoutMs: 60_000, ...more }, never);
      expect(await run("cat", { input: "text" })).toMatchObject({
        exitCode: 0,
        stdout: "text",
        timedOut: false,
      });
      expect(await run("false")).toMatchObject({ exitCode: 1, signal: null });
      expect(await run("sleep", { args: ["60"], timeoutMs: 20 })).toMatchObject({
        exitCode: null,
        signal: "SIGTERM",
        timedOut: true,
      });
      await expect(run("no-such-program")).rejects.toMatchObject({ code: "PROCESS_SPAWN_FAILED" });
    }));

  it("a child is in /proc until a signal ends it", () =>
    on(async ({ processes, files }) => {
      const child = processes.start("sleep", ["60"], { stdio: ["ignore", "ignore", "ignore"] });
      await once(child, "spawn");
      const [pid, exit] = [Number(child.pid), once(child, "exit")];
      expect(await files.exists(`/proc/${pid}/cmdline`)).toBe(true);
      const watched = new Promise<void>((resolve) => processes.watch?.(pid, resolve));
      processes.signal(pid, "SIGTERM");
      expect([await exit, await watched, await files.exists(`/proc/${pid}`)]).toEqual([
        [null, "SIGTERM"],
        undefined,
        false,
      ]);
    }));

  it.each(["TCP", "Unix"])("a %s socket is answered after its end, times out, and has one listener", (kind) =>
    on(async ({ sockets }, directory) => {
      const echo = (socket: Socket) =>
        socket
          .pipe(socket, { end: false })
          .on("end", () => socket.end("!"))
          .on("error", () => undefined);
      const wanted = kind === "TCP" ? { host: "127.0.0.1", port: 0 } : { path: `${directory}/socket` };
      const server = await sockets.listen(wanted, echo, { allowHalfOpen: true });
      const at = { ...wanted, ...(server.bound && { port: server.bound.port }) };
      await expect(sockets.listen(at, echo)).rejects.toMatchObject({ code: "EADDRINUSE" });
      expect(await text(sockets.connect(at).end("hello"))).toBe("hello!");
      const silent = sockets.connect(at).setTimeout(20);
      await once(silent, "timeout").then(() => silent.destroy());
      await server.close();
      await expect(once(sockets.connect(at), "connect")).rejects.toMatchObject({
        code: kind === "TCP" ? "ECONNREFUSED" : "ENOENT",
      });
    }),
  );

  it("a probe tells an open port from a closed one", () =>
    on(async ({ sockets }) => {
      const { bound, close } = await sockets.listen({ host: "127.0.0.1", port: 0 }, (socket) =>
        socket.destroy(),
      );
      const probe = () => sockets.probe("127.0.0.1", Number(bound?.port));
      expect([await probe(), await close().then(probe)]).toEqual(["open", "refused"]);
    }));
});

describe("a simulated disk", () => {
  it("keeps what was replaced through a power cut, and loses what was only written", async () => {
    const { alpha, world } = await daemons(0);
    const { files } = portsOn(alpha);
    await world.until(
      files
        .write("/root/written", "text")
        .then(() => files.replace("/root/replaced", "text", { mode: 0o600 })),
    );
    alpha.cutPower();
    expect([alpha.read("/root/written"), alpha.read("/root/replaced")]).toEqual(["", "text"]);
  });

  it("holds a write while it hangs, and refuses it when it is full", async () => {
    const { alpha, world } = await daemons(0);
    alpha.disk.hangs = true;
    const written = portsOn(alpha).files.write("/root/a", "text").catch(errnoOf);
    await world.pass(60_000);
    Object.assign(alpha.disk, { isFull: true, hangs: false });
    expect(await world.until(written)).toBe("ENOSPC");
  });
});
