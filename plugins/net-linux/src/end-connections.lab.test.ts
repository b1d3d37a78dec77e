// Connections to an address that moves from another host to this one. Needs root.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, expect, it } from "vitest";
import { LinuxNetwork } from "./linux-network.js";
import { canMakeHosts, hostsOfSuite, silent } from "./testing/two-hosts.js";

describe.skipIf(!canMakeHosts)("the end of connections to an address that another host had", () => {
  const hosts = hostsOfSuite();

  it.each([
    ["10.77.0.100", 24],
    ["fd77::100", 64],
  ])(
    "a program that waits for an answer of %s gets an error, and newer connections stay",
    async (ip, bits) => {
      const network = new LinuxNetwork(silent);
      const sockets: Socket[] = [];
      const server = createServer((socket) => void sockets.push(socket.on("error", () => undefined)));
      const own = createServer((socket) => void sockets.push(socket));
      try {
        const nodad = ip.includes(":") ? " nodad" : "";
        hosts.ip(`-n ${hosts.right} address add ${ip}/${bits} dev peer0${nodad}`);
        hosts.onRight(() => server.listen(0));
        const waiting = connect({ host: ip, port: (server.address() as AddressInfo).port });
        sockets.push(waiting);
        await once(waiting, "connect");
        hosts.ip(`-n ${hosts.right} address del ${ip}/${bits} dev peer0`);

        await network.addresses.add({ address: ip, prefixLength: bits, interface: "eth0" });
        own.listen(0);
        const newer = connect({ host: ip, port: (own.address() as AddressInfo).port });
        sockets.push(newer);
        await once(newer, "connect");
        const failed = once(waiting, "error");
        expect(await network.sockets.endConnectionsTo?.(ip)).toBe(1);
        expect(await failed).toMatchObject([{ code: "ECONNABORTED" }]);
        expect(newer.destroyed).toBe(false);
        expect(await network.sockets.endConnectionsTo?.(ip)).toBe(0);
      } finally {
        for (const socket of sockets) socket.destroy();
        server.close();
        own.close();
        await network.stop();
      }
    },
  );
});
