// The clusters that safety scenarios run on: Systole alone, with a ping node, a witness, fencing or encrypted packets; heartbeat; keepalived.
import { fileURLToPath } from "node:url";
import { WITNESS_URL, startWitness, exchangeKeys } from "../../lab-kit/cluster-commands.js";
import type { NodeName, Variant } from "../../lab-kit/cluster-files.js";
import type { ViewFile } from "../../lab-kit/host-view.js";
import type { Lab } from "../../lab-kit/lab.js";
import { powerFiles } from "../../lab-kit/power.js";
import type { Implementation } from "../../lab-kit/programs.js";

export type SetUpId =
  | "plain"
  | "lease"
  | "ping"
  | "witness"
  | "fenced"
  | "sealed"
  | "heartbeat"
  | "keepalived";

export interface SetUp {
  readonly id: SetUpId;
  /** Heading of its column. */
  readonly title: string;
  readonly implementation: Implementation;
  readonly variant: Variant;
  /** Files for both nodes, besides those of the variant. */
  readonly files: readonly ViewFile[];
  /** The set-up has a power switch, which the test plays. */
  readonly fenced: boolean;
  /** Runs on the hosts before any daemon is started. */
  readonly prepare?: (lab: Lab) => Promise<void>;
  /** How long the same nodes must answer before the cluster counts as settled. */
  readonly settleMs: number;
}

/** Gives the node a key that its peer has never seen. */
export async function giveUnknownKey(lab: Lab, node: NodeName): Promise<void> {
  await lab.systole(node, "keys", "new", "--replace", "--node", node);
}

const KEY_FILE = "/etc/ha.d/witness.key";
/** A witness without records grants no lease for this time, which is shorter than a cold start. */
const LONGEST_LEASE_SECONDS = 2;

/** For `plugins` of systole.yaml. */
const WITNESS_PLUGIN: readonly string[] = [
  "  - use: quorum-witness",
  "    with:",
  "      cluster: shop",
  `      witnesses: [{ url: "${WITNESS_URL}", key: { file: ${KEY_FILE} } }]`,
  `      ttlMs: ${String(LONGEST_LEASE_SECONDS * 1000)}`,
  `      marginMs: ${String(LONGEST_LEASE_SECONDS * 250)}`,
];

async function addWitness(lab: Lab): Promise<void> {
  const { key } = await startWitness(lab, LONGEST_LEASE_SECONDS);
  for (const node of lab.nodes) node.write([{ path: KEY_FILE, text: `${key}\n`, mode: 0o600 }]);
}

/** The built file: the daemon imports it together with the SDK that it was built with. */
const RIG = fileURLToPath(new URL("../../../dist/lab/safety/rig.js", import.meta.url));
const RIG_DIRECTORY = "/etc/ha.d/rig";
const RIG_PACKAGE: readonly ViewFile[] = [
  {
    path: `${RIG_DIRECTORY}/package.json`,
    text: JSON.stringify({
      name: "safety-rig",
      version: "0.1.0",
      type: "module",
      exports: "./index.js",
      peerDependencies: { "@systole/sdk": "^1.0.0" },
    }),
  },
  { path: `${RIG_DIRECTORY}/index.js`, text: `export { default } from ${JSON.stringify(RIG)};\n` },
];

function systoleYaml(lines: readonly string[], plugins: readonly string[] = []): readonly ViewFile[] {
  const text = ["plugins:", "  - use: ./rig", ...plugins, "notifiers: [busy-loop]", ...lines, ""].join("\n");
  return [...RIG_PACKAGE, { path: "/etc/ha.d/systole.yaml", text }];
}

/** Both nodes can fence. The one that serves has a head start, which must be longer than the device takes. */
const FENCING = ["fence: [power]", "fencing: { action: off, priority-delay: 3s }"];

const SYSTOLE = { implementation: "systole", fenced: false, settleMs: 1500 } as const;

export const SET_UPS: readonly SetUp[] = [
  { ...SYSTOLE, id: "plain", title: "Systole", variant: { ping: false }, files: systoleYaml([]) },
  {
    ...SYSTOLE,
    id: "lease",
    title: "Systole, lease",
    variant: { ping: false, deadtimeSeconds: 3, initdeadSeconds: 4 },
    files: systoleYaml([]),
  },
  { ...SYSTOLE, id: "ping", title: "Systole, ping node", variant: {}, files: systoleYaml([]) },
  {
    ...SYSTOLE,
    id: "witness",
    title: "Systole, witness",
    variant: { ping: false },
    files: systoleYaml(["quorum: [witness]", "isolation: release"], WITNESS_PLUGIN),
    prepare: addWitness,
  },
  {
    ...SYSTOLE,
    id: "fenced",
    title: "Systole, fencing",
    variant: {},
    files: [...systoleYaml(FENCING, ["  - use: ./power"]), ...powerFiles()],
    fenced: true,
  },
  {
    ...SYSTOLE,
    id: "sealed",
    title: "Systole, encrypted packets",
    variant: { ping: false },
    files: systoleYaml(["security: { mode: enforce }"]),
    prepare: exchangeKeys,
  },
  {
    id: "heartbeat",
    title: "heartbeat 3.0.6",
    implementation: "heartbeat",
    variant: { initdeadSeconds: 6 },
    files: [],
    fenced: false,
    // heartbeat is still busy with its protocol, and restarts itself, seconds after its start.
    settleMs: 10_000,
  },
  {
    id: "keepalived",
    title: "keepalived 2.2.7",
    implementation: "keepalived",
    variant: {},
    files: [],
    fenced: false,
    settleMs: 2000,
  },
];
