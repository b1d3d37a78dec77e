// The key `arbiter`: a member in a function, which only votes.
import { resolve } from "node:path";
import type { ArbiterModel } from "@systole/core";
import type { MembershipTimings } from "@systole/core/ports";
import type { ClusterSettings } from "./cluster-settings.js";
import { majoritySettings } from "./majority.js";
import type { Problems } from "./problem.js";
import type { ArbiterYaml } from "./systole-yaml/arbiter-schema.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import { policyOf } from "./systole-yaml/placement.js";

export const ARBITER_TRANSPORT = "transport-http";
/** The name of the key in the calls. The function has only one. */
export const ARBITER_CALLS = "arbiter";

export function arbiterModel(
  { name, url, key, identity, ca }: ArbiterYaml,
  { keepaliveMs, deadMs }: MembershipTimings,
  directory: string,
): ArbiterModel {
  const link = {
    url,
    node: name,
    cluster: ARBITER_CALLS,
    key: { file: resolve(directory, key.file) },
    ...(ca !== undefined && { ca: resolve(directory, ca) }),
    everyMs: Math.ceil(keepaliveMs / 4),
    overlapMs: Math.ceil((deadMs - keepaliveMs) / 4),
    // A later answer would pass for a recent sign of life, and keep an isolated node serving for too long.
    timeoutMs: Math.ceil((deadMs - keepaliveMs) / 2),
  };
  const use = { use: ARBITER_TRANSPORT, with: { links: { [name]: link } } };
  return { name, publicKey: identity, link: { use, transport: `http:${name}` } };
}

/** A call to a function takes some hundred milliseconds at times. */
const LEAST_DEAD_MS = 3000;

export function checkArbiter(
  { settings, place }: SystoleSettings,
  { writtenIn }: ClusterSettings,
  timings: MembershipTimings | undefined,
  problems: Problems,
): void {
  const {
    arbiter,
    nodes = {},
    security,
    quorum = [],
    membership = "heartbeat",
    fencing,
    plugins = [],
  } = settings;
  if (arbiter === undefined) return;
  const { keepaliveMs = 0, deadMs = Infinity } = timings ?? {};
  const { waitForAll, lastManStanding } = majoritySettings(plugins);
  const needs: readonly (readonly [boolean, string])[] = [
    [!Object.keys(nodes).some((name) => name.toLowerCase() === arbiter.name), "a name that no node has"],
    [
      writtenIn === "systole.yaml" && policyOf(settings) === "placement",
      "`policy: placement`, in a systole.yaml that is the whole configuration",
    ],
    [security?.mode === "enforce", "encrypted traffic; run `systole keys seal`"],
    [quorum.includes("majority"), "the quorum `majority`; `systole invite` adds it"],
    [
      waitForAll !== true && lastManStanding !== true,
      "a majority without `waitForAll` and `lastManStanding`",
    ],
    [membership === "heartbeat", "heartbeat's membership; delete `membership`"],
    [
      fencing?.watchdog !== true && !plugins.some(({ use }) => use.endsWith("fence-sbd")),
      "a cluster that does not fence by watchdog or sbd; use a witness there",
    ],
    [
      deadMs >= Math.max(LEAST_DEAD_MS, 3 * keepaliveMs),
      "a deadtime of at least 3s and three keepalives; write `preset: vm`, and run `systole apply`",
    ],
  ];
  for (const [, what] of needs.filter(([isMet]) => !isMet))
    problems.error(place("arbiter"), "yaml.contradiction", `an arbiter needs ${what}`);
}
