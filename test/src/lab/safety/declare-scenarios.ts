// Declares safety scenarios as tests: each runs on Systole's set-ups that it names, and every promise is checked.
import { expect, it } from "vitest";
import { NODE_NAMES } from "../../lab-kit/cluster-files.js";
import { describeInLab } from "../../lab-kit/in-lab.js";
import { labAbility } from "../../lab-kit/requirements.js";
import { soakUnless } from "../../soak.js";
import type { Promised, RowResult, Scenario } from "./row.js";
import { runScenario } from "./run-scenario.js";
import { SET_UPS, type SetUpId } from "./set-up.js";

/** For a machine that runs several scenarios at once. */
const RUN = { clientIntervalMs: 50, patienceMs: 45_000, expectPromised: true } as const;
/** Lines of each daemon's log that are shown with a broken promise. */
const LOG_LINES = 60;

/** With CI=true, rows that need other users run without them too, and fail. */
const hasUsers = labAbility().kind === "root" || process.env.CI === "true";

const OF_SYSTOLE = SET_UPS.filter(({ implementation }) => implementation === "systole");

/** `isVerified` chooses the tests that `npm run verify` runs. */
export function declareScenarios(
  title: string,
  scenarios: readonly Scenario[],
  isVerified: (scenario: string, setUp: SetUpId) => boolean,
): void {
  describeInLab(title, () => {
    for (const scenario of scenarios) {
      const titles = scenario.rows.map((row) => row.title).join("; ");
      for (const setUp of OF_SYSTOLE.filter(({ id }) => scenario.setUps.includes(id))) {
        it.skipIf(scenario.needsRealRoot === true && !hasUsers)(
          `${scenario.id}: ${titles} (${setUp.title})`,
          soakUnless(isVerified(scenario.id, setUp.id)),
          async () => {
            const broken: string[] = [];
            await runScenario(scenario, setUp, RUN, (result, row, lab) => {
              const found = breaches(result, row.promised(setUp.id));
              broken.push(...found);
              if (found.length > 0)
                for (const name of NODE_NAMES) broken.push(lab.node(name).logTail(LOG_LINES));
            });
            expect(broken).toEqual([]);
          },
        );
      }
    }
  });
}

/** One sentence for each broken promise. */
function breaches(result: RowResult, promised: Promised): readonly string[] {
  const { ends, twoOwnersMs = Infinity, gapMs = Infinity } = promised;
  const said = `${result.title}: ${JSON.stringify(result)}`;
  const served = promised.unserved !== true;
  return [
    ...(result.served === served ? [] : [`users are ${served ? "not " : ""}served: ${said}`]),
    ...(ends.includes(result.ends) ? [] : [`ends with ${result.ends}, not ${ends.join(" or ")}: ${said}`]),
    ...(result.twoOwnersMs <= twoOwnersMs
      ? []
      : [`two owners for longer than ${String(twoOwnersMs)} ms: ${said}`]),
    ...(result.gapMs <= gapMs ? [] : [`no answers for longer than ${String(gapMs)} ms: ${said}`]),
  ];
}
