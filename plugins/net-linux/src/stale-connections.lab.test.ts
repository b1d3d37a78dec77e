// What a host remembers of connections from before it took an address. Needs root and nft.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { LinuxNetwork } from "./linux-network.js";
import { canMakeHosts, hostsOfSuite, silent } from "./testing/two-hosts.js";

const TABLE = "/proc/thread-self/net/nf_conntrack";
const TRANSLATED_PORT = 99;
/** Connection tracking counts in seconds. */
const IDLE_MS = 3100;

describe.skipIf(!canMakeHosts)("stale connections", () => {
  const network = new LinuxNetwork(silent);
  const accepted: Socket[] = [];
  const server = createServer((socket) => void accepted.push(socket.on("error", () => undefined)));
  const clients: ChildProcess[] = [];
  const hosts = hostsOfSuite();
  let port = 0;

  beforeAll(async () => {
    await once(server.listen(0), "listening");
    ({ port } = server.address() as AddressInfo);
    execFileSync("nft", [
      `add table inet n; add chain inet n in { type nat hook prerouting priority -100; }; add rule inet n in tcp dport ${TRANSLATED_PORT} redirect to :${port}`,
    ]);
  });
  afterAll(async () => {
    for (const client of clients) client.kill();
    for (const socket of accepted) socket.destroy();
    server.close();
    await network.stop();
  });

  /** Connects from the other host. Resolves to the connection as a peer lists it. */
  async function open(address: string, to: number): Promise<string> {
    const accepting = once(server, "connection");
    const script = `exec 3<>/dev/tcp/${address}/${to}; read`;
    clients.push(spawn("ip", ["netns", "exec", hosts.right, "bash", "-c", script]));
    const [{ remoteAddress = "", remotePort }] = (await accepting) as [Socket];
    return `${remoteAddress.replace("::ffff:", "")} ${remotePort} ${to}`;
  }

  function isTracked(connection: string): boolean {
    const [, from, to] = connection.split(" ");
    return readFileSync(TABLE, "latin1").includes(` sport=${from} dport=${to} `);
  }

  it.for(["10.77.0.1", "fd77::1"])(
    "of %s are removed, but not newer ones, and none that no peer has listed",
    async (address, { skip }) => {
      if (!existsSync(TABLE)) skip();
      const both = async (): Promise<string[]> => [
        await open(address, port),
        await open(address, TRANSLATED_PORT),
      ];
      const first = accepted.length;
      const [stale, unlisted] = [await both(), await both()];
      await sleep(IDLE_MS);
      const takenAtMs = performance.now();
      const newer = await both();
      await sleep(IDLE_MS);
      // The kernel answers a question for an unknown connection with the socket that listens.
      const unknown = `${stale[0]?.split(" ")[0]} 1 ${port}`;
      const [place, heldMs] = [{ address, interface: "eth0" }, performance.now() - takenAtMs];
      await network.sockets.forgetStale?.(
        place,
        [unknown, ...newer, ...stale],
        heldMs,
        AbortSignal.timeout(10_000),
      );

      expect([...stale, ...unlisted, ...newer].filter(isTracked)).toEqual([...unlisted, ...newer]);
      await open(address, port);
      await expect
        .poll(() => accepted.slice(first).flatMap((one, at) => (one.destroyed ? at : [])))
        .toEqual([0]);
    },
  );
});
