// Cuts the power of the machine that is about to flush, at each step of each order. One seed takes every 16th step, so 16 seeds in a row take all.
import { describe, expect } from "vitest";
import { seeds } from "../../seeds.js";
import { eachInSoak } from "../../soak.js";
import { type Episode, Life } from "./life.js";
import { ORDERS } from "./orders.js";

const STRIDE = 16;

describe.each(seeds([3]))("with seed %i", (seed) => {
  eachInSoak(Object.keys(ORDERS) as Episode["orders"])("%s survives a power cut", async (order) => {
    const before: Episode[] = order === "groups/remove" ? [{ orders: ["groups/add"] }] : [];
    const complaints: string[] = [];
    for (let step = ((seed - 1) % STRIDE) + 1, hasStruck = true; hasStruck; step += STRIDE) {
      const episodes: Episode[] = [
        ...before,
        { orders: [order], fault: { kind: "power", step, forMs: 8000 } },
      ];
      const life = await Life.live({ seed: Math.ceil(seed / STRIDE), nodes: 3, episodes });
      if (life.complaint) complaints.push(`step ${step}: ${life.complaint.message}`);
      hasStruck = life.faults.length > 0;
    }
    expect(complaints).toEqual([]);
  });
});
