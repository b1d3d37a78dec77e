// Tests how OCF agents are promoted and demoted, and how their promotion scores are read.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ResourceSpec } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { OcfAgent } from "./ocf-agent.js";
import { METADATA, openOcfDirectory, type OcfDirectory, testServices } from "./testing/ocf-directory.js";

const live = (): AbortSignal => new AbortController().signal;
const COPIES = { copies: 3, promoted: 1 };

describe("a promotable resource", () => {
  let ocf: OcfDirectory;
  let agent: OcfAgent;
  beforeEach(async () => {
    ocf = await openOcfDirectory();
    agent = new OcfAgent(ocf.config, testServices());
  });
  afterEach(() => ocf.close());

  const PROMOTES = METADATA.replace("<actions>", '<actions><action name="promote"/>');
  const promotable = (type: string): ResourceSpec => ({ ...ocf.resource(type), promotable: COPIES });

  it("finds the numbers of copies in its environment", async () => {
    await ocf.write("Env", `case $1 in ${PROMOTES} *) env > "$HERE/env" ;; esac`);
    await agent.start(promotable("Env"), live(), { node: "alpha" });
    const lines = (await readFile(join(ocf.directory, "env"), "utf8")).split("\n");
    for (const line of [
      "clone_max=3",
      "clone_node_max=1",
      "promoted_max=1",
      "master_max=1",
      "promotable=true",
      "notify=false",
      "on_node=alpha",
    ])
      expect(lines).toContain(`OCF_RESKEY_CRM_meta_${line}`);
    await agent.start(ocf.resource("Env"), live());
    expect(await readFile(join(ocf.directory, "env"), "utf8")).toContain("OCF_RESKEY_CRM_meta_name=start");
  });

  const resultOf = async (action: "start" | "status" | "promote" | "demote", code: number) => {
    await ocf.write("Code", `case $1 in ${PROMOTES} *) exit ${code} ;; esac`);
    return agent[action](promotable("Code"), live());
  };
  const promoted = { ok: true, state: "running", role: "promoted" };

  it.each([
    ["start", 8, promoted],
    ["status", 8, promoted],
    ["status", 191, promoted],
    ["status", 9, { ok: true, state: "failed", role: "promoted" }],
    ["promote", 0, promoted],
    ["promote", 1, { ok: false, kind: "error" }],
    ["promote", 7, { ok: false, kind: "error" }],
    ["demote", 7, { ok: true, state: "stopped" }],
    ["demote", 1, { ok: false, kind: "error" }],
  ] as const)("translates %s with exit code %i", async (action, code, expected) => {
    expect(await resultOf(action, code)).toMatchObject(expected);
  });

  it("is demoted first if its agent refuses to stop it while it is promoted", async () => {
    await ocf.write(
      "Firm",
      `case $1 in ${PROMOTES} demote) rm -f "$HERE/promoted" ;; stop) [ ! -e "$HERE/promoted" ] || exit 8 ;; esac`,
    );
    await writeFile(join(ocf.directory, "promoted"), "");
    expect(await agent.stop(promotable("Firm"), live())).toEqual({ ok: true, state: "stopped" });
  });
});
