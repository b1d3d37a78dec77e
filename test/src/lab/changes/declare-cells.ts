// Declares cells of the table of planned changes as tests. Cells with the same setup share a cluster, as long as they pass.
import { afterAll, expect, it } from "vitest";
import { describeInLab } from "../../lab-kit/in-lab.js";
import { ACTS } from "./acts.js";
import { type Stage, openSetup, comeHome } from "./cluster.js";
import { faultsOf } from "./judge.js";
import { type Cell, cellName, setupName } from "./table.js";

const CELL_TIMEOUT_MS = 240_000;

export function declareCells(cells: readonly Cell[]): void {
  for (const name of new Set(cells.map(setupName))) {
    const own = cells.filter((cell) => setupName(cell) === name);
    describeInLab(name, () => {
      let cluster: Stage | undefined;
      const close = async (): Promise<void> => {
        const closing = cluster;
        cluster = undefined;
        await closing?.lab.close();
      };
      afterAll(close);

      for (const cell of own) {
        it(`${cell.act}`, { concurrent: false, timeout: CELL_TIMEOUT_MS }, async () => {
          cluster ??= { lab: await openSetup(cell), setup: cell };
          const faults = await carryOut(cluster, cell, cell !== own.at(-1)).catch((error: unknown) => [
            String(error),
          ]);
          if (faults.length > 0) {
            process.stderr.write(`${cellName(cell)}: ${faults.join("; ")}\n${cluster.lab.logs(45)}\n`);
            await close();
          }
          expect(faults).toEqual([]);
        });
      }
    });
  }
}

async function carryOut(cluster: Stage, cell: Cell, isUsedAgain: boolean): Promise<readonly string[]> {
  const act = ACTS[cell.act];
  const faults = await faultsOf(cluster, act);
  if (faults.length > 0 || !isUsedAgain) return faults;
  await act.undo?.(cluster);
  await comeHome(cluster.lab);
  return [];
}
