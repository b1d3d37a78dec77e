// What an operator does to a simulated machine, and reads from it.
import { once } from "node:events";
import { expect } from "vitest";
import { parse, stringify } from "yaml";
import type { SimulatedMachine as Machine } from "./machine/machine.js";
import { joinLine, YAML, AGREED } from "./simulated-daemons.js";

export async function join(guest: Machine, inviter: Machine, ...options: readonly string[]): Promise<void> {
  await guest.must([joinLine(await inviter.must("invite")), ...options].join(" "));
}

/** Resolves within a millisecond after `isSo` has become true. */
export async function when({ world }: Machine, isSo: () => unknown): Promise<void> {
  const look = (found: (value?: unknown) => void): unknown =>
    isSo() ? found() : world.after(1, () => look(found));
  await world.until(new Promise(look), 120_000);
}

/** Switches the machines on, and starts their daemons. */
export async function start(...nodes: readonly Machine[]): Promise<void> {
  for (const one of nodes) {
    const out = (text: string): void => one.note("output", { text });
    one.powerOn();
    one.start({ words: ["systole", "run"], env: {}, out, err: out });
  }
  await nodes[0]?.world.pass(500);
}

export async function stop({ daemon, world }: Machine): Promise<void> {
  daemon?.signal("SIGTERM");
  expect(daemon && (await world.until(once(daemon.fate, "exit")))).toEqual([0, null]);
}

/** Cuts the machine off, until the returned function is called. */
export const isolate = ({ lan, name }: Machine) => lan.drop((from, to) => from === name || to === name);
export const textOf = (machine: Machine, path = YAML): string => machine.read(path) ?? "";
export const fileOf = (machine: Machine) => parse(textOf(machine));
export const nodesOn = async (machine: Machine) =>
  (await machine.status()).nodes
    .map(({ name }) => name)
    .toSorted()
    .join();

export function copy(from: Machine, to: Machine, ...paths: readonly string[]): void {
  for (const path of paths) to.write(path, from.files.text(path), 0o600);
}

/** Replaces top-level keys of systole.yaml. */
export function set(machine: Machine, keys: object): Machine {
  machine.write(YAML, stringify({ ...fileOf(machine), ...keys }));
  return machine;
}

/** Replaces a part of systole.yaml. */
export function replace(machine: Machine, from: string | RegExp, to: string): Machine {
  expect(textOf(machine)).toMatch(from);
  machine.edit(YAML, (text) => text.replace(from, to));
  return machine;
}

/** Boots the machine with other interfaces. */
export function refit(
  machine: Machine,
  interfaces: Partial<Pick<Machine["card"], "device" | "second">>,
): void {
  machine.cutPower();
  const { device, second } = Object.assign(machine.card, interfaces);
  machine.powerOn();
  machine.edit(
    "/proc/net/dev",
    (text) => text.replace("eth0", device) + (second ? ` ${second.interface}: 0\n` : ""),
  );
}

/** Creates a key on each node, and copies its public half to the others. */
export async function exchangeKeys(nodes: readonly Machine[]): Promise<void> {
  for (const one of nodes)
    expect(await one.must(`keys new --node ${one.name}`)).toContain(`The key of ${one.name} is `);
  for (const from of nodes) for (const to of nodes) copy(from, to, `/etc/ha.d/keys/${from.name}.pub`);
}

/** Whether the machine has stored a change that is on probation. */
export const isTrying = (machine: Machine): boolean => textOf(machine, AGREED).includes('"candidate":');
