// Addresses to which frames are sent although the configuration does not list them.
import { expect, it } from "vitest";
import type { Medium } from "./media-config.js";
import { FORGOTTEN_AFTER_MS, MAX_UNLISTED_NODES, UnlistedNodes } from "./udp-sockets.js";

const to = (address: string, node?: string): Medium => ({
  name: address,
  kind: "ucast",
  interface: "eth0",
  address,
  port: 694,
  ...(node !== undefined && { node }),
});
const MEDIA = [to("192.0.2.2", "bravo"), to("fd00::0:3")];

function nodesFor(media: readonly Medium[]): UnlistedNodes {
  const nodes = new UnlistedNodes();
  nodes.setMedia(media);
  return nodes;
}

it("frames for a node without a configured address go to the address from which it sends", () => {
  const nodes = nodesFor(MEDIA);
  nodes.heard("delta", "192.0.2.4:40123", 0);
  nodes.heard("echo", "[fd00::5]:40123", 0);
  expect(nodes.addresses(1)).toEqual(["192.0.2.4", "fd00::5"]);
});

it("a node with a configured address gets no second one, even if it sends from elsewhere", () => {
  const nodes = nodesFor(MEDIA);
  nodes.heard("bravo", "192.0.2.99:1", 0);
  nodes.heard("charlie", "[FD00::3]:1", 0);
  expect(nodes.addresses(1)).toEqual([]);
});

it("tells from which other address a listed node sends, until it sends from its own again", () => {
  const nodes = nodesFor(MEDIA);
  nodes.heard("bravo", "192.0.2.99:1", 0);
  expect(nodes.otherAddressOf("bravo")).toBe("192.0.2.99");
  nodes.heard("bravo", "192.0.2.2:1", 1);
  expect(nodes.otherAddressOf("bravo")).toBeUndefined();
});

it("an address that an operator has named is used for a limited time, whatever comes from there", () => {
  const nodes = nodesFor(MEDIA);
  nodes.add("bravo", "192.0.2.99", 0);
  nodes.heard("bravo", "192.0.2.99:1", 1);
  expect([nodes.addresses(1), nodes.addresses(FORGOTTEN_AFTER_MS)]).toEqual([["192.0.2.99"], []]);
});

it("no extra addresses are used on an interface with a broadcast medium", () => {
  const nodes = nodesFor([...MEDIA, { name: "b", kind: "bcast", interface: "eth0", port: 694 }]);
  nodes.heard("delta", "192.0.2.4:1", 0);
  expect(nodes.addresses(1)).toEqual([]);
});

it("a frame that is replayed from another address does not redirect the frames for its node", () => {
  const nodes = nodesFor(MEDIA);
  nodes.heard("delta", "192.0.2.4:1", 0);
  nodes.heard("delta", "192.0.2.66:1", FORGOTTEN_AFTER_MS - 1);
  expect(nodes.addresses(FORGOTTEN_AFTER_MS - 1)).toEqual(["192.0.2.4"]);
});

it("an unreachable node's address is forgotten, and the number of addresses is limited", () => {
  const nodes = nodesFor(MEDIA);
  nodes.heard("delta", "192.0.2.4:1", 0);
  expect(nodes.addresses(FORGOTTEN_AFTER_MS)).toEqual([]);
  for (let node = 0; node < 2 * MAX_UNLISTED_NODES; node += 1)
    nodes.heard(`node${node}`, `198.51.100.${node % 250}:1`, 0);
  expect(nodes.addresses(1)).toHaveLength(MAX_UNLISTED_NODES);
});
