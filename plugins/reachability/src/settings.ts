// The key `reachability` of systole.yaml.
import type { ClusterModel } from "@systole/core";
import type { BundledSettings } from "@systole/daemon/internal";

type Written = "on" | "off" | { readonly except: readonly string[] };

const MAX_GROUPS = 1000;
const ADVICE = "write `on`, `off`, or the groups that are not probed, as `{ except: [db] }`";

declare module "@systole/core" {
  interface ClusterModel {
    /** Absent: on. */
    readonly reachability?: Written;
  }
}

export const settings: BundledSettings<Written> = {
  schema: ({ described, mapping, names, oneOf, union }) =>
    described(
      union(
        [
          oneOf(["on", "off"]),
          mapping({ except: described(names(MAX_GROUPS), "Groups that are not probed.") }),
        ],
        ADVICE,
      ),
      "Whether peers probe the addresses of groups as a client would, e.g. `off` or `{ except: [db] }` where a firewall keeps them out. Default `on`. See plugins/reachability/README.md.",
    ),
  check(written, { place, groupProblem }, problems) {
    for (const [at, name] of typeof written === "string" ? [] : written.except.entries()) {
      const problem = groupProblem(name);
      if (problem !== undefined) problems.warning(place("except", at), "yaml.group-unknown", problem);
    }
  },
};

export function isProbed(group: string, { reachability: written = "on" }: ClusterModel): boolean {
  return typeof written === "string" ? written === "on" : !written.except.includes(group);
}
