// Shrinks a life that has failed a check, until nothing more can be left out.
import { type LifeInit, live, type TimedFault } from "@systole/sim";
import { smallerScene } from "./random-scenes.js";

export interface Shrunk {
  readonly init: LifeInit;
  /** How many lives were tried. */
  readonly lives: number;
}

const MAX_LIVES = 400;

/**
 * Removes faults and nodes from a failing life as long as it still fails the same check. Throws if `init` does not fail. The remaining faults keep
 * their times.
 */
export function shrink(init: LifeInit): Shrunk {
  const check = firstCheck(init);
  if (check === undefined) throw new Error("this life does not fail, so there is nothing to reduce");
  let lives = 0;
  const fails = (candidate: LifeInit): boolean => {
    lives += 1;
    return lives <= MAX_LIVES && firstCheck(candidate) === check;
  };
  let smallest = withFewerNodes(init, fails);
  for (let size = Math.ceil(smallest.schedule.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let at = 0; at < smallest.schedule.length;) {
      const candidate = { ...smallest, schedule: withoutFaults(smallest.schedule, at, size) };
      if (fails(candidate)) smallest = candidate;
      else at += size;
    }
  }
  return { init: withFewerNodes(smallest, fails), lives };
}

function withFewerNodes(init: LifeInit, fails: (candidate: LifeInit) => boolean): LifeInit {
  const scene = smallerScene(init.scene);
  if (scene === undefined) return init;
  const named = (value: unknown): boolean =>
    !init.scene.nodes.includes(String(value)) || scene.nodes.includes(String(value));
  const schedule = init.schedule.filter(({ fault }) => Object.values(fault).every(named));
  const candidate = { ...init, scene, schedule };
  return fails(candidate) ? withFewerNodes(candidate, fails) : init;
}

function firstCheck(init: LifeInit): string | undefined {
  return live(init).complaints[0]?.check;
}

/** Removes `count` faults. Their times are added to that of the next fault, so that later faults happen when they did. */
function withoutFaults(schedule: readonly TimedFault[], at: number, count: number): readonly TimedFault[] {
  const removed = schedule.slice(at, at + count);
  const left = [...schedule.slice(0, at), ...schedule.slice(at + count)];
  const next = left[at];
  if (next === undefined) return left;
  const removedMs = removed.reduce((sumMs, { afterMs }) => sumMs + afterMs, 0);
  return left.with(at, { ...next, afterMs: next.afterMs + removedMs });
}
