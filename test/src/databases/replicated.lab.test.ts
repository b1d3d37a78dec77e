// Debian's unmodified agents for replicated databases, through a switchover, a killed server, a lost machine and its return.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { soakUnless } from "../soak.js";
import { playActs, playBlackout } from "./acts.js";
import { startDatabase } from "./database-lab.js";
import { GALERA, MARIADB } from "./mariadb.js";
import { PAF, PGSQL } from "./postgresql.js";
import { REDIS } from "./redis.js";
import { SYSTOLE } from "./systole-and-pacemaker.js";

for (const database of [PAF, PGSQL, REDIS, MARIADB, GALERA])
  describeInLab(database.name, () => {
    for (const count of [2, 3])
      it(
        `keeps its rows, and has one primary, on ${count} nodes`,
        { timeout: 900_000, ...soakUnless(database === PAF && count === 2) },
        async () => {
          const run = await startDatabase(database, SYSTOLE, count);
          onTestFinished(() => run.lab.close());
          for await (const { act, withoutWritesMs, lost, lostWrongly } of playActs(run)) {
            console.log(
              `${database.name}, ${count} nodes, ${act}: ${withoutWritesMs} ms without writes, ${lost} rows lost`,
            );
            expect({ act, lostWrongly }).toEqual({ act, lostWrongly: 0 });
          }
          const isExample = database === PAF && count === 3;
          expect(isExample ? await playBlackout(run) : 0).toBe(0);
          expect(run.twoPrimaries).toEqual([]);
          expect(run.lab.power.orders("off").filter(({ hadPower }) => hadPower)).toEqual([]);
        },
      );
  });
