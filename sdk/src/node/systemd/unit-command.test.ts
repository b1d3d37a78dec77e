import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import type { Systemctl } from "./systemctl.js";
import { invocationOf } from "./unit-command.js";

async function asUserOf(properties: Readonly<Record<string, string>>): Promise<readonly string[]> {
  const given: Readonly<Record<string, string>> = { LoadState: "loaded", ...properties };
  const show = async (_units: unknown, names: readonly string[]): Promise<unknown> => ({
    ok: true,
    value: [Object.fromEntries(names.map((name) => [name, given[name] ?? ""]))],
  });
  const { asUser = [] } = await invocationOf(
    { show } as unknown as Systemctl,
    "shop.service",
    new AbortController().signal,
  );
  return asUser;
}

it.runIf(process.getuid?.() === 0)(
  "runs a command with the user, groups and capabilities of a unit",
  async () => {
    expect(await asUserOf({})).toEqual([]);
    const words = await asUserOf({
      User: "nobody",
      SupplementaryGroups: "daemon",
      AmbientCapabilities: "cap_net_bind_service",
    });
    const script = "id -un; id -Gn; grep CapEff /proc/self/status";
    expect(execFileSync("env", [...words, "sh", "-c", script], { encoding: "utf8" })).toMatch(
      /^nobody\nno\w+ daemon\nCapEff:\s+0+400\n$/,
    );
  },
);
