// The edits of systole.yaml that give a cluster a majority, or a witness. Each is a pure function, and changes nothing when it is made a second time.
import { isIP } from "node:net";
import { join } from "node:path";
import { isSameData } from "@systole/core";
import { isRecord } from "@systole/core/ports";
import { isClusterName } from "@systole/witness";
import * as v from "valibot";
import { type SettingsDraft, withSettings } from "./edit-settings.js";

/** In the directory of systole.yaml. They must be there before `withWitness`. */
export const WITNESS_FILES = { key: "witness.key", ca: "witness-ca.pem" } as const;

export const WitnessEdit = v.object({
  url: v.pipe(v.string(), v.url(), v.regex(/^(https?|s3):\/\//)),
  cluster: v.pipe(v.string(), v.check(isClusterName)),
  hasCa: v.boolean(),
});

export type WitnessEdit = v.InferOutput<typeof WitnessEdit>;

/** A file without a quorum gets `majority`, with the lowest node as its tie-breaker. Either of two nodes still serves alone, if it reaches the ping nodes. */
export const withMajority = (text: string): string => withSettings(text, addMajority);

/** The quorum becomes `majority`, with this witness as its tie-breaker. Throws if the file has settings that the edit must not replace. */
export function withWitness(text: string, edit: WitnessEdit, haDirectory: string): string {
  return withSettings(text, (document) => addWitness(document, edit, haDirectory)).replace(SERVES_ALONE, "");
}

/** A list of nodes must go before a witness comes. Otherwise a listed node and the witness's choice could both serve during the rolling restart. */
export function withoutListedTieBreaker(text: string, edit: WitnessEdit): string {
  return withSettings(text, (document) => {
    refuseOtherArbiter(document, edit);
    if (Array.isArray(optionsOf(document, MAJORITY)["tieBreaker"]))
      document.deleteIn(["plugins", positionOf(document, MAJORITY), "with", "tieBreaker"]);
  });
}

interface Settings {
  readonly plugins?: readonly { readonly use: string; readonly with?: Readonly<Record<string, unknown>> }[];
  readonly quorum?: readonly string[];
  readonly media?: readonly { readonly ping?: string | { readonly hosts: readonly string[] } }[];
}

const MAJORITY = "quorum-majority";
const WITNESS = "quorum-witness";
/** The comment of `systole init` on `twoNodes`. */
const SERVES_ALONE = / {1,200}#.{0,200}either of two nodes serves alone.*/;

function addMajority(document: SettingsDraft): void {
  if (quorumsIn(document).length > 0) return;
  if (optionsOf(document, MAJORITY)["tieBreaker"] === undefined)
    setOption(document, MAJORITY, "tieBreaker", "lowest");
  // Ping nodes decide only while there is no quorum.
  const pings = (settingsOf(document).media ?? []).flatMap(({ ping }) =>
    typeof ping === "string" ? ping : (ping?.hosts ?? []),
  );
  const targets = pings.filter((host) => isIP(host) !== 0);
  if (targets.length > 0) setOption(document, "quorum-ping", "targets", targets);
  if (targets.length > 0 || pings.length === 0)
    setOption(document, MAJORITY, "twoNodes", pings.length === 0 ? "serve" : { quorum: "ping" });
  document.setIn(["quorum"], ["majority"]);
}

function addWitness(document: SettingsDraft, edit: WitnessEdit, haDirectory: string): void {
  refuseOtherArbiter(document, edit);
  const { url, cluster, hasCa } = edit;
  const key = { file: join(haDirectory, WITNESS_FILES.key) };
  setOption(document, WITNESS, "cluster", cluster);
  setOption(document, WITNESS, "witnesses", [
    { url, key, ...(hasCa && { ca: join(haDirectory, WITNESS_FILES.ca) }) },
  ]);
  setOption(document, MAJORITY, "tieBreaker", { quorum: "witness" });
  const others = quorumsIn(document).filter((name) => name !== "witness");
  const { twoNodes } = optionsOf(document, MAJORITY);
  document.deleteIn(["plugins", positionOf(document, MAJORITY), "with", "twoNodes"]);
  const ping = positionOf(document, "quorum-ping");
  if (isSameData(twoNodes, { quorum: "ping" }) && !others.includes("ping") && ping !== -1)
    document.deleteIn(["plugins", ping]);
  document.setIn(["quorum"], others.includes("majority") ? others : ["majority", ...others]);
}

/** While the nodes change from one arbiter to another, each side of a cut could get the grant of one. */
function refuseOtherArbiter(document: SettingsDraft, { url, cluster }: WitnessEdit): void {
  const { tieBreaker } = optionsOf(document, MAJORITY);
  const named = isRecord(tieBreaker) && "quorum" in tieBreaker ? String(tieBreaker["quorum"]) : "witness";
  const other = quorumsIn(document).includes("etcd") ? "etcd" : named;
  if (other !== "witness")
    throw new Error(
      `the quorum ${other} decides between the nodes already; remove it from systole.yaml first`,
    );
  const { cluster: name = cluster, witnesses = [] } = optionsOf(document, WITNESS);
  const urls = (witnesses as readonly { readonly url: string }[]).map((one) => new URL(one.url).href);
  if (name !== cluster || urls.some((one) => one !== new URL(url).href))
    throw new Error(
      `the cluster has a witness already, as ${String(name)} at ${urls.join(", ")}; to change it, edit systole.yaml (docs/guides/two-nodes.md)`,
    );
}

export function hasWitness(document: SettingsDraft): boolean {
  return positionOf(document, WITNESS) !== -1;
}

function settingsOf(document: SettingsDraft): Settings {
  return document.toJS() as Settings;
}

function quorumsIn(document: SettingsDraft): readonly string[] {
  return settingsOf(document).quorum ?? [];
}

function positionOf(document: SettingsDraft, plugin: string): number {
  return (settingsOf(document).plugins ?? []).findIndex(
    ({ use }) => use.replace(/^@systole\//, "") === plugin,
  );
}

function optionsOf(document: SettingsDraft, plugin: string): Readonly<Record<string, unknown>> {
  return settingsOf(document).plugins?.[positionOf(document, plugin)]?.with ?? {};
}

/** Adds the plugin if the file does not name it. */
function setOption(document: SettingsDraft, plugin: string, name: string, value: unknown): void {
  if (positionOf(document, plugin) === -1)
    document.setIn(["plugins"], [...document.listIn(["plugins"]), { use: plugin }]);
  document.setIn(["plugins", positionOf(document, plugin), "with", name], value);
}
