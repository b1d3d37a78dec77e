// Ends the units of exclusive resources for a daemon that cannot.
import { setTimeout as sleep } from "node:timers/promises";
import { runProgram } from "../programs.js";

const ROUNDS = 20;
const ROUND_MS = 100;

/** Stops the units, and kills what is left of them after `graceMs`. Rejects without `systemctl`. */
export async function endUnits(names: readonly string[], graceMs: number): Promise<void> {
  if (names.length === 0) return;
  // The stop comes first, or systemd would restart what is killed.
  await runProgram("systemctl", ["stop", "--no-block", "--", ...names]);
  const killsAtMs = performance.now() + graceMs;
  for (let rounds = 0; rounds < ROUNDS; await sleep(ROUND_MS)) {
    const shown = await runProgram("systemctl", [
      "show",
      "--property=Id,ActiveState,Job,ControlPID",
      "--",
      ...names,
    ]);
    const stopping = shown.stdout.split("\n\n").map(propertiesIn).filter(isStopping);
    if (stopping.length === 0) return;
    if (performance.now() < killsAtMs) continue;
    rounds += 1;
    for (const { Id = "", ControlPID } of stopping) {
      // `ExecStop` goes on, because it may be ending a container.
      const who = ControlPID === "0" ? "all" : "main";
      await runProgram("systemctl", ["kill", "--signal=KILL", `--kill-who=${who}`, "--", Id]);
    }
  }
}

type Properties = Readonly<Record<string, string | undefined>>;

function propertiesIn(block: string): Properties {
  return Object.fromEntries(block.split("\n").map((line) => line.split("="))) as Properties;
}

/** False for a unit that a new daemon has started meanwhile. */
function isStopping({ ActiveState, Job }: Properties): boolean {
  return ActiveState === "deactivating" || (ActiveState === "active" && Job !== "");
}
