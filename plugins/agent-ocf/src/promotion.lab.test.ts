// Tests what the agents of clones are told, and how they are promoted and demoted.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import type { NodeView, ResourceSpec } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { OcfAgent } from "./ocf-agent.js";
import { METADATA, openOcfDirectory, type OcfDirectory, testServices } from "./testing/ocf-directory.js";

const live = (): AbortSignal => new AbortController().signal;
const COPIES = { copies: 3, promoted: 1 };

describe("a promotable resource", () => {
  let ocf: OcfDirectory;
  let agent: OcfAgent;
  let services: ReturnType<typeof testServices>;
  beforeEach(async () => {
    ocf = await openOcfDirectory();
    services = testServices(new NodeProcesses());
    agent = new OcfAgent(ocf.config, services);
  });
  afterEach(() => ocf.close());

  const PROMOTES = METADATA.replace("<actions>", '<actions><action name="promote"/>');
  const promotable = (type: string): ResourceSpec => ({ ...ocf.resource(type), promotable: COPIES });

  const NOTIFIES = PROMOTES.replace("<actions>", '<actions><action name="notify"/>');
  const CLONE = { copies: 3, perNode: 1, instance: 1 };
  const database = (): ResourceSpec => ({ ...promotable("Env"), name: "db", clone: CLONE });
  const writeAgent = (metadata: string, exitCode = 0): Promise<void> =>
    ocf.write("Env", `case $1 in ${metadata} *) env > "$HERE/env"; exit ${exitCode} ;; esac`);
  async function meta(): Promise<Record<string, string>> {
    const text = await readFile(join(ocf.directory, "env"), "utf8");
    return Object.fromEntries(
      [...text.matchAll(/^OCF_RESKEY_CRM_meta_(\w+)=(.*)$/gm)].map(([, ...pair]) => pair),
    );
  }

  it("finds the numbers of copies in its environment, and the role in a regular monitor", async () => {
    await writeAgent(PROMOTES);
    await agent.status(database(), live(), { node: "bravo", monitor: { everyMs: 3000, role: "promoted" } });
    expect(await meta()).toMatchObject({
      clone: "1",
      clone_max: "3",
      clone_node_max: "1",
      globally_unique: "false",
      promoted_max: "1",
      master_max: "1",
      promotable: "true",
      notify: "false",
      on_node: "bravo",
      role: "Promoted",
    });
  });

  it("differs from a plain clone, whose agent is told too, and from a single resource", async () => {
    await writeAgent(METADATA);
    const clone = { copies: 4, perNode: 2, instance: 3 };
    await agent.start({ ...ocf.resource("Env"), clone }, live());
    expect(await meta()).toMatchObject({ clone: "3", clone_max: "4", globally_unique: "true" });
    expect(await meta()).not.toHaveProperty("master_max");
    await agent.start(ocf.resource("Env"), live());
    expect(await meta()).not.toHaveProperty("clone_max");
  });

  it("names its score and its need for notifications before it has started", async () => {
    await writeAgent(NOTIFIES, 7);
    expect(await agent.status(database(), live())).toEqual({
      ok: true,
      state: "stopped",
      promotionAttribute: "master-db",
      needsNotifications: true,
    });
  });

  it("gets the lists of a transition with a notification, and with its own actions", async () => {
    await writeAgent(NOTIFIES);
    const nodes = ["bravo", "charlie", "alpha"].map((name) => ({ name, kind: "normal" }) as NodeView);
    services.cluster.situation = { ...services.cluster.situation, nodes };
    const actions = { demote: ["alpha"], stop: [], start: [], promote: ["bravo"] };
    const transition = { promoted: ["alpha"], unpromoted: ["bravo"], ...actions };
    await agent.notify(database(), live(), { transition, notification: { when: "pre", action: "demote" } });
    const lists = {
      notify: "true",
      notify_active_uname: "alpha bravo",
      notify_active_resource: "db:0 db:1",
      notify_inactive_resource: "db:2",
      notify_all_uname: "alpha bravo charlie",
      notify_master_uname: "alpha",
      notify_promoted_uname: "alpha",
      notify_slave_resource: "db:1",
      notify_unpromoted_uname: "bravo",
      notify_promote_uname: "bravo",
      notify_stop_uname: " ",
      notify_start_resource: " ",
    };
    expect(await meta()).toMatchObject({ ...lists, notify_type: "pre", notify_operation: "demote" });
    await agent.promote(database(), live(), { transition });
    expect(await meta()).toMatchObject({ ...lists, name: "promote" });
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
