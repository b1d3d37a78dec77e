// Random lives in which each address has one before and one after it, so that its faults strike among operations that run side by side.
import type { GroupMember } from "@systole/core/ports";
import { live } from "@systole/sim";
import { lifeOfSeed } from "./lives/life-of-seed.js";
import { describe, expect, it } from "vitest";
import { AUTHENTICATOR } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

/** Lives of each kind. */
const SEEDS = seeds(firstSeeds(1));

function withNeighbours(member: GroupMember): readonly GroupMember[] {
  if (member.isAddress !== true) return [member];
  return [{ ...member, name: `${member.name}-before` }, member, { ...member, name: `${member.name}-after` }];
}

describe.each([undefined, "placed"] as const)("lives of kind %s with neighbouring addresses", (kind) => {
  it.each(SEEDS)("seed %i", (seed) => {
    const life = lifeOfSeed(seed, AUTHENTICATOR, kind);
    const groups = life.scene.groups.map((group) => {
      return { ...group, resources: group.resources.flatMap(withNeighbours) };
    });
    expect(live({ ...life, scene: { ...life.scene, groups } }).complaints).toEqual([]);
  });
});
