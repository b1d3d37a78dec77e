// A few cells of the table of planned changes, others in each run. SYSTOLE_CELLS_SEED repeats a choice.
import { describe } from "vitest";
import { Dice, seedOfRun } from "../lab-kit/dice.js";
import { declareCells } from "../lab/changes/declare-cells.js";
import { cellName, table } from "../lab/changes/table.js";

const CELLS = 2;

const seed = seedOfRun("SYSTOLE_CELLS_SEED");
// update.lab.test.ts has an update in every run.
const all = table().filter(({ act }) => act !== "update");
const drawn = new Dice(seed, "planned changes").shuffled(all).slice(0, CELLS);
process.stdout.write(`SYSTOLE_CELLS_SEED=${seed}: ${drawn.map(cellName).join(", ")}\n`);

describe.concurrent("planned changes", () => {
  declareCells(all.filter((cell) => drawn.includes(cell)));
});
