// The simulator notices every mutation in the life of one of the first 300 seeds, and the test prints which.
import { beforeAll, expect } from "vitest";
import { eachInSoak } from "../../soak.js";
import { brokenLives, type FirstCaught } from "./broken-lives.js";
import { MUTATIONS } from "./mutations.js";

const MOST_SEEDS = 300;

let firstCaught: FirstCaught;
beforeAll(async () => {
  firstCaught = await brokenLives(MUTATIONS);
});

eachInSoak(MUTATIONS)("the simulator notices an engine that $what", (mutation) => {
  const caught = firstCaught(mutation, MOST_SEEDS);
  expect(caught, `no life of ${MOST_SEEDS} has a complaint about ${mutation.check}`).toBeDefined();
  process.stdout.write(
    `  seed ${String(caught?.seed).padStart(4)}  ${mutation.what}: ${caught?.complaint}\n`,
  );
});
