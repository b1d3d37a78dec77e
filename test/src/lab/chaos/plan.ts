// Draws the faults and commands of a round: one or two troubles, and commands around their beginning and their end.
import type { Dice } from "../../lab-kit/dice.js";
import type { LabFault } from "../../lab-kit/faults.js";
import { WEB } from "../../lab-kit/machine-files.js";
import type { Settings } from "./checks.js";

export interface Command {
  readonly node: string;
  /** After `systole`. */
  readonly line: string;
  readonly sets?: Settings;
  /** Settings that it may end besides. */
  readonly mayEnd?: readonly string[];
  /** Takes it back after the faults. */
  readonly undo?: string;
  /** This node must join again after the faults. */
  readonly deletes?: string;
}

/** A number is a pause in ms. */
export type FaultStep = LabFault | number;

export interface RoundPlan {
  readonly steps: readonly FaultStep[];
  readonly commands: readonly (Command & { readonly atMs: number })[];
}

/** Before the first fault. */
const LEAD_MS = 1500;

export function randomRound(dice: Dice, names: readonly string[], settings: Settings): RoundPlan {
  // alpha coordinates.
  const [victim = "", ...others] = dice.isHead() ? names : dice.shuffled(names);
  const first = dice.one(Object.entries(troubles(dice, [victim, ...others])));
  const second = dice.one(Object.entries(troubles(dice, [...others, victim])));
  const hasSecond = dice.number(3) === 0 && first[0] !== second[0] && first[0] !== "blackout";
  const steps = [
    LEAD_MS,
    ...first[1],
    ...(hasSecond ? [dice.one([0, 1000, 4000]), ...second[1]] : []),
    dice.one([400, 4000, 9000, 12_000, 15_000]),
  ];
  const endMs = steps.reduce<number>((sum, step) => sum + (typeof step === "number" ? step : 0), 0);
  const chosen = dice.shuffled(possibleCommands(dice, names, settings)).slice(0, 2 + dice.number(4));
  const commands = chosen.flatMap((together) => {
    const atMs = dice.one([
      dice.number(LEAD_MS + 1000),
      dice.number(endMs),
      Math.max(0, endMs + 1000 - dice.number(4000)),
    ]);
    const nodes = dice.isHead() ? [victim, ...others] : dice.shuffled(names);
    return together.map((command, index) => ({
      ...command,
      atMs,
      node: nodes.filter((name) => name !== command.deletes)[index] ?? victim,
    }));
  });
  return { steps, commands };
}

/** Most of them happen to the first node. */
function troubles(dice: Dice, names: readonly string[]): Readonly<Record<string, readonly FaultStep[]>> {
  const [node = "", ...others] = names;
  const half = Math.floor(names.length / 2);
  const some = others.slice(dice.number(others.length));
  const cuts = (lefts: readonly string[], rights: readonly string[]): readonly LabFault[] =>
    lefts.flatMap((left) =>
      rights.filter((right) => right !== left).map((right) => ({ kind: "cut", left, right })),
    );
  const impairment = {
    loss: dice.one([0.2, 0.4, 0.6]),
    duplicates: 0,
    corruption: 0,
    replays: 0,
    lateShare: 0,
    lateMs: 0,
  };
  return {
    none: [],
    alone: cuts([node], others),
    split: cuts(names.slice(0, half), names.slice(half)),
    // One node still hears both sides.
    bridge: cuts(names.slice(0, half), names.slice(half + 1)),
    // Each node hears only its two neighbours.
    ring: names.flatMap((name, index) => cuts([name], names.slice(index + 2, index + names.length - 1))),
    deaf: some.map((from) => ({ kind: "half-cut", from, to: node })),
    mute: some.map((to) => ({ kind: "half-cut", from: node, to })),
    port: [{ kind: dice.one(["pull-cable", "isolate", "mute", "deafen"] as const), node }],
    flap: [node, dice.one(names), dice.one(names)].flatMap((name) => [
      ...cuts([name], names),
      1000 + dice.number(5000),
      { kind: "mend" },
      dice.number(1500),
    ]),
    loss: [{ kind: "impairment", impairment }],
    crash: dice
      .shuffled(["nginx", WEB])
      .slice(1)
      .flatMap((resource) => names.map((name) => ({ kind: "crash", node: name, resource }))),
    hang: [{ kind: "hang", node }],
    kill: [{ kind: "kill", node }],
    stop: [{ kind: "stop", node }],
    power: [{ kind: "power-off", node }],
    amnesia: [
      { kind: "power-off", node },
      { kind: "lose-disk", node },
    ],
    // The node that knows most stays off for longer than initdead.
    blackout: [
      ...[...others, node].flatMap((name) => [
        { kind: "power-off", node: name } as const,
        dice.one([0, 0, 1000, 2000, 4000]),
      ]),
      ...others.map((name) => ({ kind: "start", node: name }) as const),
      22_000,
    ],
  };
}

/** The commands of one entry are given at the same time, on different nodes. */
function possibleCommands(
  dice: Dice,
  names: readonly string[],
  settings: Settings,
): readonly (readonly Omit<Command, "node">[])[] {
  const toggle = (key: string, on: string, off: string) => ({
    line: settings[key] === true ? off : on,
    sets: { [key]: settings[key] !== true },
  });
  const [idle, banned] = ["standby", "ban db"].map(
    (key) => names.find((name) => settings[`${key} ${name}`] === true) ?? dice.one(names),
  );
  const [node, gone] = [dice.one(names), dice.one(names.slice(1))];
  const apply = (group = `x${dice.number(1e6)}`) => ({
    line: `apply /var/www/${group}.yaml`,
    sets: { apply: group },
  });
  return [
    [toggle("maintenance job", "maintenance on job", "maintenance off job")],
    [toggle("disable opt", "disable opt", "enable opt")],
    [toggle(`standby ${idle}`, `node standby ${idle}`, `node online ${idle}`)],
    [toggle(`ban db ${banned}`, `ban db ${banned}`, `unban db ${banned}`)],
    [
      settings["move web"] === node
        ? { line: "clear web", sets: { "move web": false } }
        : { line: `move web ${node} --for 12h`, sets: { "move web": node } },
    ],
    [apply()],
    [apply(), apply()],
    [{ line: dice.one(["restart nginx", "cleanup", "reload"]) }],
    [
      dice.one([
        {
          line: `node delete ${gone}`,
          deletes: gone,
          mayEnd: [`standby ${gone}`, `ban db ${gone}`, "move web"],
        },
        { line: `node maintenance ${node}`, mayEnd: [`standby ${node}`], undo: `node online ${node}` },
        { line: "maintenance on", mayEnd: ["maintenance job"], undo: "maintenance off" },
      ]),
    ],
  ];
}
