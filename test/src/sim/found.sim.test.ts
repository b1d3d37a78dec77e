// Lives that once showed a fault, reduced to the faults that are needed for it. They must pass now. Each file says what was wrong.
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { live, type LifeInit } from "@systole/sim";
import { expect, it } from "vitest";
import { AUTHENTICATOR } from "./simulated-cluster.js";

type Found = Pick<LifeInit, "scene" | "schedule" | "seed"> & { readonly what: string };

/** Each cluster gets the longest time, in which a problem can come back. */
const wholePeace = true;
const DIRECTORY = fileURLToPath(new URL("found/", import.meta.url));

it.each(readdirSync(DIRECTORY).filter((file) => file.endsWith(".json")))("%s", (file) => {
  const { scene, schedule, seed, what } = JSON.parse(readFileSync(`${DIRECTORY}${file}`, "utf8")) as Found;
  expect(what.length).toBeGreaterThan(20);
  expect(live({ scene, schedule, seed, authenticator: AUTHENTICATOR, wholePeace }).complaints).toEqual([]);
});
