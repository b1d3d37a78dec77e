// Replays the lives that once failed. Each file has the faults that cause the failure, and describes it in `what`.
import { readdirSync, readFileSync } from "node:fs";
import { live } from "@systole/sim";
import { expect, it } from "vitest";
import { AUTHENTICATOR } from "./simulated-cluster.js";

const DIRECTORY = new URL("found/", import.meta.url);

it.each(readdirSync(DIRECTORY).filter((file) => file.endsWith(".json")))("%s", (file) => {
  const { scene, schedule, seed, what } = JSON.parse(readFileSync(new URL(file, DIRECTORY), "utf8"));
  expect(what).toMatch(/.{20}/);
  // `wholePeace` gives each cluster the longest time, in which a problem can come back.
  expect(live({ scene, schedule, seed, authenticator: AUTHENTICATOR, wholePeace: true }).complaints).toEqual(
    [],
  );
});
