// Follows the dependencies of a unit: what starts it at boot, and what it is ordered after.
import { advised } from "@systole/core/ports";
import { type Systemctl, wordsOf } from "./systemctl.js";

const BOOT = /^(default|graphical|multi-user|basic|sysinit|sockets|timers|paths|local-fs|remote-fs)\.target$/;
const STARTED_BY = ["WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy"];

/** What to do so that systemd does not start the unit at boot. Undefined: it does not. */
export async function bootAdvice(
  systemctl: Systemctl,
  unit: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const chain = await chainOf(systemctl, unit, STARTED_BY, (name) => BOOT.test(name), signal);
  const last = chain?.at(-2);
  if (last === undefined) return undefined;
  if (/\.(mount|automount|swap)$/.test(last))
    return `give ${last} the option noauto in /etc/fstab, or disable it`;
  return last === unit
    ? `run ${advised`systemctl disable ${unit}`}`
    : `run ${advised`systemctl disable ${last}`}, which starts it`;
}

/** The line of the unit that orders it after `service`, such as `After=multi-user.target`. Undefined: it has none. */
export async function orderAfter(
  systemctl: Systemctl,
  unit: string,
  service: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const chain = await chainOf(systemctl, unit, ["After"], (name) => name === service, signal);
  return chain && `After=${chain[1]}`;
}

/** The shortest chain of units from `first` to a goal, in which each is named in one of the `properties` of the one before it. */
async function chainOf(
  systemctl: Systemctl,
  first: string,
  properties: readonly string[],
  isGoal: (name: string) => boolean,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  const chains = new Map([[first, [first]]]);
  for (let level = [first]; level.length > 0;) {
    const shown = await systemctl.show(level, properties, signal);
    if (!shown.ok) return undefined;
    const known = chains.size;
    for (const [index, name] of level.entries())
      for (const next of wordsOf(Object.values(shown.value[index] ?? {}).join(" "))) {
        const chain = [...(chains.get(name) ?? []), next];
        if (isGoal(next)) return chain;
        if (!chains.has(next)) chains.set(next, chain);
      }
    level = [...chains.keys()].slice(known);
  }
  return undefined;
}
