// Planned changes on real nodes. SYSTOLE_CELLS is a regular expression that chooses the cells of the table for `soak`, in place of the seed.
import { describe } from "vitest";
import { Dice } from "../lab-kit/dice.js";
import { SEED } from "../seeds.js";
import { declareCells } from "./changes/declare-cells.js";
import { allCells, type Cell, cellName } from "./changes/table.js";

const DRAWN = 4;

const matching = (pattern: string): readonly Cell[] =>
  allCells().filter((cell) => new RegExp(pattern).test(cellName(cell)));

// The other acts only give another reason for one of these.
declareCells(matching("^three-nodes placement sealed haproxy (move|shutdown|restart-daemon|kill)$"));

describe("any cell", { tags: "soak" }, () => {
  const drawn = new Dice(SEED, "planned changes").shuffled(allCells()).slice(0, DRAWN);
  declareCells(matching(process.env.SYSTOLE_CELLS ?? `^(${drawn.map(cellName).join("|")})$`));
});
