import { describe, expect, it } from "vitest";
import { parseIpvsLine, parseTrackedLine, withTranslations } from "./translated-connections.js";

const ADDRESS = "10.0.0.100";
const client = { address: "10.0.0.3", port: 40_000 };
const translation = {
  client,
  address: ADDRESS,
  port: 80,
  server: { address: "10.1.0.2", port: 8080 },
  seenClient: client,
};

describe("translated connections", () => {
  const tracked = (state: string, server = "10.1.0.2", port = 8080): string =>
    `ipv4     2 tcp      6 431999 ${state} src=10.0.0.3 dst=10.0.0.100 sport=40000 dport=80 packets=3 bytes=180 ` +
    `src=${server} dst=10.0.0.3 sport=${port} dport=40000 packets=2 bytes=120 [ASSURED] mark=0 zone=0 use=2`;

  it("are read from the table of connection tracking", () => {
    expect(parseTrackedLine(tracked("ESTABLISHED"), new Set([ADDRESS]))).toEqual(translation);
    expect(parseTrackedLine(tracked("CLOSE_WAIT"), new Set([ADDRESS]))).toEqual(translation);
  });

  it("are not those that are closed, not translated, or made to another address", () => {
    for (const line of [tracked("TIME_WAIT"), tracked("CLOSE"), tracked("ESTABLISHED", ADDRESS, 80), ""])
      expect(parseTrackedLine(line, new Set([ADDRESS]))).toBeUndefined();
    expect(parseTrackedLine(tracked("ESTABLISHED"), new Set(["10.1.0.2"]))).toBeUndefined();
  });

  it("are read from the table of IPVS", () => {
    const line = (state: string): string => `TCP 0A000003 9C40 0A000064 0050 0A010002 1F90 ${state}     899`;
    expect(parseIpvsLine(line("ESTABLISHED"), new Set([ADDRESS]))).toEqual(translation);
    expect(parseIpvsLine(line("FIN_WAIT   "), new Set([ADDRESS]))).toBeUndefined();
    expect(parseIpvsLine(line("ESTABLISHED"), new Set(["10.1.0.2"]))).toBeUndefined();
    const net = "fd77:0000:0000:0000:0000:0000:0000";
    expect(
      parseIpvsLine(
        `TCP ${net}:0003 9C40 ${net}:0010 0050 ${net}:0004 1F90 ESTABLISHED     899`,
        new Set(["fd77::10"]),
      ),
    ).toMatchObject({ client: { address: "fd77::3", port: 40_000 }, port: 80 });
  });

  it("count once, with the port that the client has used", () => {
    const socket = { ...client, localPort: 8080, isLocal: false };
    const toItself = { ...translation, server: { address: ADDRESS, port: 8080 } };
    expect(withTranslations(ADDRESS, [socket], [toItself, toItself], new Set())).toEqual([
      { ...socket, localPort: 80 },
    ]);
    expect(withTranslations(ADDRESS, [socket], [translation], new Set())).toHaveLength(2);
  });

  it("are local if the client is this host", () => {
    expect(withTranslations(ADDRESS, [], [translation], new Set([client.address]))).toMatchObject([
      { isLocal: true },
    ]);
  });

  it("are local also in the socket of a client that sends from the address", () => {
    const own = { address: ADDRESS, port: 40_000 };
    const socket = { address: ADDRESS, port: 80, localPort: own.port, isLocal: false };
    const all = withTranslations(
      ADDRESS,
      [socket],
      [{ ...translation, client: own, seenClient: own }],
      new Set([ADDRESS]),
    );
    expect(all.filter(({ isLocal }) => !isLocal)).toEqual([]);
  });
});
