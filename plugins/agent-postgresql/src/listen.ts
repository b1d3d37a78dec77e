// The addresses on which the server listens: the operator's `listen_addresses`, the node's addresses, and the VIPs that may move to the node.
import { isIP } from "node:net";
import { join } from "node:path";
import { holderOf, openSockets, socketInodesOf } from "@systole/sdk/node";
import type { Installation, Paths } from "./installation.js";
import { plainAddress } from "./network.js";

const WILDCARDS = ["0.0.0.0", "::"];
const MEANINGS: Readonly<Record<string, readonly string[]>> = {
  "*": WILDCARDS,
  localhost: ["127.0.0.1", "::1"],
};

/** If it exists, Systole 1.2 has run the server here, on all addresses. This file keeps that as the default of `listen_addresses`. */
export const openDefaultFile = ({ work }: Paths): string => join(work, "listen.conf");

export function entriesOf(setting: string): readonly string[] {
  return setting.match(/[^\s,"]+/g) ?? [];
}

/** Those of `wanted` on which a server with this setting does not listen. */
export function uncovered(setting: string, wanted: readonly string[]): readonly string[] {
  const entries = entriesOf(setting).flatMap((entry) => (entry === "*" ? WILDCARDS : plainAddress(entry)));
  const covers = (address: string): boolean =>
    entries.includes(plainAddress(address)) || entries.includes(wildcardOf(address));
  return [...new Set(wanted)].filter((address) => !covers(address));
}

/** The value of `listen_addresses`, from the operator's and the addresses that the cluster needs. */
export function listenAddresses(ofOperator: string, ofCluster: readonly string[]): string {
  return [...entriesOf(ofOperator), ...uncovered(ofOperator, ofCluster)].join();
}

/** For a server that has ended because it got none of its addresses. Undefined: the port is free again. */
export async function whoHasPort(port: number): Promise<string | undefined> {
  const [rival] = await socketsOn(port);
  return rival && rivalText(rival);
}

interface Listener {
  readonly address: string;
  readonly port: number;
  readonly inode: string;
}

async function socketsOn(port: number): Promise<readonly Listener[]> {
  return (await openSockets(false)).flatMap((one) => (one.kind === "tcp" && one.port === port ? one : []));
}

async function rivalText({ address, port, inode }: Listener): Promise<string> {
  const holder = await holderOf(inode);
  // Its arguments may contain secrets.
  const program = holder === undefined ? "another program" : `process ${holder.pid}`;
  return `${program} listens on port ${port} of ${address}; stop it, or give it another port`;
}

function wildcardOf(address: string): string {
  return address.includes(":") ? "::" : "0.0.0.0";
}

/**
 * PostgreSQL goes on without an address that it cannot get, and would be promoted without any client reaching it. Undefined: it has all that it needs,
 * or its sockets cannot be read.
 */
export async function whyNotListening(
  { network }: Installation,
  setting: string,
  { pid, port }: { readonly pid: number; readonly port: number },
): Promise<string | undefined> {
  const inodes = socketInodesOf(pid);
  if (inodes === undefined) return undefined;
  const sockets = await socketsOn(port);
  const bound = sockets.flatMap(({ address, inode }) => (inodes.has(inode) ? address : [])).join();
  const asked = entriesOf(setting).flatMap((entry) => MEANINGS[entry] ?? (isIP(entry) === 0 ? [] : entry));
  const missing = uncovered(bound, asked).map(plainAddress);
  const overlaps = (one: string, other: string): boolean =>
    one === other || one === "::" || one === wildcardOf(other) || other === wildcardOf(one);
  const rival = sockets.find(
    ({ address, inode }) => !inodes.has(inode) && missing.some((one) => overlaps(address, one)),
  );
  if (rival !== undefined) return rivalText(rival);
  const [needed] = uncovered(bound, network.toListenOn()).filter((address) => isIP(address) !== 0);
  return (
    needed &&
    `it cannot listen on port ${port} of ${needed}; see its log, and set net.ipv${isIP(needed)}.ip_nonlocal_bind=1 if Systole may not`
  );
}
