import { parseSocketRows } from "@systole/sdk/node";
import { describe, expect, it } from "vitest";
import { SocketTable } from "./tcp-connections.js";

const V4 = "10.0.0.100";
const V6 = "fd77::10";

function tableOf(text: string): SocketTable {
  const table = new SocketTable([V4, V6]);
  table.add(parseSocketRows(text));
  return table;
}
const parseConnections = (text: string, address: string) => tableOf(text).connectionsOf(address);

describe("the open connections of an address", () => {
  const header = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt\n";
  const line = (local: string, remote: string, state: string, inode = 1): string =>
    `   0: ${local} ${remote} ${state} 00000000:00000000 00:00000000 00000000     0        0 ${inode} 1\n`;

  it("are read from the kernel's table of IPv4", () => {
    const table =
      header +
      line("6400000A:0050", "0300000A:9C40", "01") +
      line("6400000A:0050", "00000000:0000", "0A") +
      line("6400000A:0050", "0300000A:9C41", "06") +
      line("0100000A:0050", "0300000A:9C42", "01");
    expect(parseConnections(table, V4)).toEqual([
      { address: "10.0.0.3", port: 40_000, localPort: 80, isLocal: false },
    ]);
  });

  it("are read from that of IPv6, also those of IPv4", () => {
    const table =
      header +
      line("0000000000000000FFFF00006400000A:1F90", "0000000000000000FFFF00000300000A:9C40", "04") +
      line("000077FD000000000000000010000000:0050", "000077FD000000000000000003000000:9C40", "01");
    expect(parseConnections(table, V4)).toEqual([
      { address: "10.0.0.3", port: 40_000, localPort: 8080, isLocal: false },
    ]);
    expect(parseConnections(table, V6)).toEqual([
      { address: "fd77::3", port: 40_000, localPort: 80, isLocal: false },
    ]);
  });

  it("include one that its program has closed until the last byte is acknowledged", () => {
    const count = (state: string, inode: number): number =>
      parseConnections(line("6400000A:0050", "0300000A:9C40", state, inode), V4).length;
    expect([count("04", 0), count("05", 0), count("05", 77)]).toEqual([1, 0, 1]);
  });

  it("are local if their other end is on this host", () => {
    const table =
      line("0100000A:9C40", "6400000A:0050", "01") +
      line("0000000000000000FFFF00006400000A:0050", "0000000000000000FFFF00000100000A:9C40", "01");
    expect(parseConnections(table, V4)).toMatchObject([{ address: "10.0.0.1", isLocal: true }]);
  });

  it("have lost their server if they lead to the address, and their other end is not on this host", () => {
    const table =
      line("0200000A:9C41", "6400000A:0050", "01") +
      line("0200000A:9C42", "6400000A:0050", "08") +
      line("0200000A:9C43", "6400000A:0050", "02") +
      line("0200000A:9C44", "6400000A:0050", "01") +
      line("0000000000000000FFFF00006400000A:0050", "0000000000000000FFFF00000200000A:9C44", "01") +
      line("6400000A:0050", "0900000A:9C45", "01") +
      line("000077FD000000000000000002000000:9C46", "000077FD000000000000000010000000:0050", "01");
    expect(tableOf(table).portsWithoutServer(V4)).toEqual([40_001, 40_002]);
    expect(tableOf(table).portsWithoutServer(V6)).toEqual([40_006]);
  });
});
