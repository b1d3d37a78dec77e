// Checks that the plugins accept every example of a fence device in the documentation. The programs that the examples name must be installed.
import { existsSync, readFileSync } from "node:fs";
import {
  Clock,
  ClusterAccess,
  Confirmations,
  FenceDevice,
  Logger,
  Network,
  Processes,
  SelfReset,
} from "@systole/core/ports";
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { composedQuorums, compositionProblems } from "../../testkit/documented-plugins.js";
import { machine } from "../../testkit/real-machine.js";
import { systoleYamlSchema } from "../config/systole-yaml/schema.js";

const PAGES = [
  "docs/guides/fencing.md",
  ...["agents", "function", "meatware", "stonith", "suicide"].map(
    (name) => `plugins/fence-${name}/README.md`,
  ),
];
const hasPackages =
  process.env["CI"] === "true" || ["stonith", "fence_dummy"].every((name) => existsSync(`/usr/sbin/${name}`));

/** The YAML blocks of a page. */
function examples(page: string): readonly string[] {
  const text = readFileSync(new URL(`../../../../${page}`, import.meta.url), "utf8");
  return [...text.matchAll(/```yaml\n([\s\S]*?)```/g)].map(([, example = ""]) => example);
}

describe.runIf(hasPackages)("the documentation of fence devices", () => {
  const all = PAGES.flatMap((page) => examples(page).map((text, index) => ({ page, index, text })));

  const byWatchdog = all.filter(({ text }) => text.includes("watchdog: true"));
  const byDevice = all.filter((example) => !byWatchdog.includes(example));

  it.each(byWatchdog)("has a valid quorum for the watchdog in example $index of $page", async ({ text }) => {
    expect(await composedQuorums(text)).toEqual({ quorum: ["majority"], problems: [] });
  });

  it.each(byDevice)("has a valid example $index in $page", async ({ text }) => {
    const { plugins = [], fence = [] } = v.parse(systoleYamlSchema(machine.installation), parse(text));
    const services = [Clock, ClusterAccess, Confirmations, Logger, Network, Processes, SelfReset];
    const problems = await compositionProblems(plugins, [{ port: FenceDevice, names: fence }], services);
    expect(fence.length).toBeGreaterThan(0);
    expect(problems).toEqual([]);
  });

  it("has an example on every page", () => {
    expect(PAGES.filter((page) => examples(page).length === 0)).toEqual([]);
  });
});
