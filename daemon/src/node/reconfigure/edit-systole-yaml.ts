// Reads the nodes in the text of a systole.yaml, and adds or removes some. Comments stay.
import { isSameData } from "@systole/core";
import { isRecord } from "@systole/core/ports";
import type { Settings } from "../config/systole-yaml/plain-settings.js";
import { settingsOf } from "../config/systole-yaml/reader.js";
import type { SettingChange } from "./change-log.js";
import { type SettingsDraft, withSettings } from "./edit-settings.js";

export { type Settings, settingsOf };

/** By the name of the node: its addresses, one for each network. */
export function addressesIn(text: string): ReadonlyMap<string, readonly string[]> {
  return new Map(
    Object.entries(settingsOf(text)?.["nodes"] ?? {}).map(([name, node]) => [
      name.toLowerCase(),
      isRecord(node) ? [node["address"] ?? [], node["addresses"] ?? []].flat().map(String) : [],
    ]),
  );
}

export interface ListedNodes {
  /** By name, the addresses where they are known. */
  readonly add?: Readonly<Record<string, readonly string[]>>;
  readonly delete?: readonly string[];
  /** Such as the `overrides` of a new node. */
  readonly more?: readonly SettingChange[] | undefined;
}

/** The policy stays what it is, also where the number of nodes implies it. `hasPlacement`: it is `placement`. */
export function withListedNodes(
  text: string,
  { add = {}, delete: gone = [], more = [] }: ListedNodes,
  hasPlacement: boolean,
): string {
  return withSettings(text, (draft) => {
    for (const { path, after } of more) draft.setIn(path, after);
    if (isSameData(draft.getIn(["overrides"]), {}) && more.length > 0) draft.deleteIn(["overrides"]);
    const groups = Object.keys(draft.getIn(["groups"]) ?? {});
    // With more than two nodes, a second one under `prefer` would select placement. With two it follows from the first.
    for (const path of hasPlacement ? [] : groups.map((group) => ["groups", group, "prefer"]))
      if (draft.listIn(path).length > 1) draft.setIn(path, draft.listIn(path).slice(0, 1));
    for (const [name, addresses] of Object.entries(add)) listNode(draft, name, addresses);
    for (const name of gone) {
      draft.deleteIn(["nodes", listedAs(draft.toJS(), name) ?? name]);
      if (draft.getIn(["arbiter", "name"]) === name) draft.deleteIn(["arbiter"]);
      draft.dropIn(["overrides"], isNamed(name));
      for (const group of groups)
        for (const key of ["prefer", "never"]) draft.dropIn(["groups", group, key], isNamed(name));
    }
    if (gone.length > 0 && hasPlacement && nodesIn(draft.toJS()).length <= 2)
      draft.setIn(["policy"], draft.getIn(["policy"]) ?? "placement");
  });
}

/** A node that is listed gets the addresses, if there are any. */
function listNode(draft: SettingsDraft, name: string, addresses: readonly string[]): void {
  if (!isRecord(draft.getIn(["nodes"]))) return;
  const path = ["nodes", listedAs(draft.toJS(), name) ?? name];
  if (draft.getIn(path) === undefined) draft.setIn(path, {});
  if (addresses.length === 0) return;
  draft.setIn([...path, "address"], addresses.length === 1 ? addresses[0] : undefined);
  draft.setIn([...path, "addresses"], addresses.length === 1 ? undefined : addresses);
}

/** Names of nodes may be written in any case. */
function isNamed(name: string): (written: unknown) => boolean {
  return (written) => String(written).toLowerCase() === name.toLowerCase();
}

const nodesIn = ({ nodes }: Settings): readonly string[] => Object.keys(nodes ?? {});
const listedAs = (settings: Settings, name: string): string | undefined =>
  nodesIn(settings).find(isNamed(name));
