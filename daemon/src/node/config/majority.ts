// The entry of the plugin quorum-majority in a configuration.
import type { TieBreaker } from "@systole/sdk/internal/votes";

interface PluginEntry {
  readonly use: string;
  readonly with?: unknown;
}

export interface OtherQuorum {
  readonly quorum: string;
}

/** As they are written. The plugin checks them when it is loaded. */
export interface MajoritySettings {
  readonly weights?: Readonly<Record<string, number>>;
  readonly tieBreaker?: TieBreaker | OtherQuorum;
  readonly twoNodes?: "serve" | OtherQuorum;
  readonly waitForAll?: boolean;
  readonly lastManStanding?: boolean;
}

export function countsVotes({ use }: PluginEntry): boolean {
  return use.replace(/^@systole\//, "") === "quorum-majority";
}

/** Also those of an operator's copy of the plugin, such as `./quorum-majority`. */
export function majoritySettings(plugins: readonly PluginEntry[]): MajoritySettings {
  return plugins.find(({ use }) => use.endsWith("quorum-majority"))?.with ?? {};
}
