// Declares cells of the table of planned changes as tests. Cells with the same setup share a cluster, as long as they pass.
import { afterAll, expect, it } from "vitest";
import { describeInLab } from "../in-lab.js";
import { ACTS } from "./acts.js";
import { Cluster } from "./cluster.js";
import { faultsOf } from "./judge.js";
import { type Cell, cellName, setupName } from "./table.js";

const CELL_TIMEOUT_MS = 240_000;

export function declareCells(cells: readonly Cell[]): void {
  for (const name of new Set(cells.map(setupName))) {
    const own = cells.filter((cell) => setupName(cell) === name);
    describeInLab(name, () => {
      let cluster: Cluster | undefined;
      const close = async (): Promise<void> => {
        const closing = cluster;
        cluster = undefined;
        await closing?.lab.close();
      };
      afterAll(close);

      for (const cell of own) {
        it(`${cell.act}`, { timeout: CELL_TIMEOUT_MS }, async () => {
          cluster ??= await Cluster.open(cell);
          const faults = await carryOut(cluster, cell, cell !== own.at(-1)).catch((error: unknown) => [
            String(error),
          ]);
          if (faults.length > 0) {
            process.stderr.write(`${cellName(cell)}: ${faults.join("; ")}\n${cluster.logs()}\n`);
            await close();
          }
          expect(faults).toEqual([]);
        });
      }
    });
  }
}

async function carryOut(cluster: Cluster, cell: Cell, isUsedAgain: boolean): Promise<readonly string[]> {
  const act = ACTS[cell.act];
  const faults = await faultsOf(cluster, act);
  if (faults.length > 0 || !isUsedAgain) return faults;
  await act.undo?.(cluster);
  await cluster.comeHome();
  return [];
}
