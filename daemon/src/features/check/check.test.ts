// Tests the output and exit code of `systole check`.
import { describe, expect, it } from "vitest";
import type { MachineFacts } from "../../node/config/machine-facts.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { makeHaDirectory, SEED_HA_CF, seedMachine } from "../../testkit/seed-files.js";
import { check, type CheckOptions } from "./check.js";

async function checkOf(
  overrides: Record<string, string | undefined> = {},
  options: Partial<CheckOptions> = {},
  facts: MachineFacts = seedMachine(),
) {
  const made = makeHaDirectory(overrides);
  const terminal = recordingTerminal();
  const exitCode = await check(machine, { haDir: made.path, ...options }, terminal, facts);
  return {
    exitCode,
    out: terminal.written.out.replaceAll(made.path, "/etc/ha.d"),
    err: terminal.written.err,
  };
}

const BAD = {
  "ha.cf": SEED_HA_CF.replace("keepalive 2", "keepalve 2").replace("deadtime 30", "\tdeadtime 1s"),
  authkeys: "auth 3\n3 md6 Hello!\n",
  haresources: "clustr1 10.10.180.220/24/eth0:0 nginx postfix\n",
};

describe("systole check", () => {
  it("accepts the seed's files, and shows the agent of each resource", async () => {
    expect(await checkOf()).toEqual({
      exitCode: 0,
      err: "",
      out: `RESOURCE                 RESOLVES TO
10.10.180.220/24/eth0:0  native:ipaddr
nginx                    native:nginx

GROUP                    SWITCHOVER
10.10.180.220/24/eth0:0  keeps connections

The configuration in /etc/ha.d is good: 0 errors, 0 warnings.
`,
    });
  });

  it.each([
    ["10.0.0.1 lsb:shop", "", "drops the connections that need lsb:shop, which must stop first; if it may"],
    ["lsb:shop 10.0.0.1", "", "drops all connections, because lsb:shop must stop first"],
    ["10.0.0.1 lsb:shop", '"lsb:shop": { handover: true }', "keeps connections"],
    ["10.0.0.1 nginx", "nginx: { handover: false }", "set `handover: true` for it"],
    ["heartbeat:IPaddr::10.0.0.1", "", "only the built-in agent can hand over a virtual IP"],
    ["drbddisk", "drbddisk: { handover: true }", "error: drbddisk must never run on two nodes"],
    ["nginx", "nginx: { monitor: { http: localhost } }", "write an http or https URL"],
    ["nginx", "nginx: { monitor: { tcp: 80 } }", "write a host and a port"],
    ["nginx", "nginx: { monitor: { expect-status: 200 } }", "add `http: URL`"],
  ])("says of the group `%s` with `%s`: %s", async (group, resources, said) => {
    const files = { haresources: `master ${group}\n`, "systole.yaml": `resources: { ${resources} }\n` };
    expect((await checkOf(files, {}, seedMachine({ isExecutableFile: () => true }))).out).toContain(said);
  });

  it("exits with 0 if there are only warnings", async () => {
    const { exitCode, out } = await checkOf({ authkeys: "auth 1\n1 crc\n" }, { insecure: true });
    expect(exitCode).toBe(0);
    expect(out).toContain("authkeys:2:3: warning: crc stops no attacker");
    expect(out).toContain("is good: 0 errors, 1 warning.");
  });

  it("shows every problem with its position, its line and a caret", async () => {
    const { exitCode, out } = await checkOf(BAD);
    expect(exitCode).toBe(6);
    expect(out).toContain(
      '/etc/ha.d/ha.cf:4:1: error: there is no directive "keepalve"; did you mean "keepalive"? [directive.unknown]\n    keepalve 2\n    ^~~~~~~~\n',
    );
    expect(out).toContain("    \tdeadtime 1s\n    \t         ^~\n");
    expect(out).toContain('/etc/ha.d/haresources:1:1: error: node "clustr1" is not in ha.cf');
    expect(out).toContain("postfix                  nothing\n");
    expect(out).toMatch(/is not good: \d errors, 0 warnings\.\n$/);
  });

  it("never shows a line of authkeys", async () => {
    const { out } = await checkOf({ authkeys: "auth 3\n3 md6 Hello!\nHello!\n" });
    expect(out).toContain("authkeys:2:3: error:");
    expect(out).not.toContain("Hello!");
  });

  it("prints the problems and resources as JSON", async () => {
    const { exitCode, out } = await checkOf(BAD, { json: true });
    const report = JSON.parse(out) as { ok: boolean; problems: object[]; resources: object[] };
    expect(exitCode).toBe(6);
    expect(Object.keys(report)).toEqual(["ok", "problems", "resources", "moves"]);
    expect(report.ok).toBe(false);
    expect(report.problems[0]).toEqual({
      severity: "error",
      code: "directive.unknown",
      file: "/etc/ha.d/ha.cf",
      line: 4,
      column: 1,
      message: 'there is no directive "keepalve"; did you mean "keepalive"?',
    });
    expect(report.resources).toEqual([
      { text: "10.10.180.220/24/eth0:0", resolvesTo: "native:ipaddr" },
      { text: "nginx", resolvesTo: "native:nginx" },
      { text: "postfix", resolvesTo: null },
    ]);
    expect(JSON.parse((await checkOf({}, { json: true })).out)).toMatchObject({ ok: true, problems: [] });
  });

  it.each([
    ["transport-udp", "[{ use: transport-udp }]", "loaded already, because this configuration needs it"],
    ["quorum-majority", '[{ use: quorum-majority }, { use: "@systole/quorum-majority" }]', "is named twice"],
  ])("reports once, in systole.yaml, that the plugin %s is named again", async (_plugin, plugins, reason) => {
    const { exitCode, out } = await checkOf({ "systole.yaml": `plugins: ${plugins}\n` });
    expect(exitCode).toBe(6);
    expect(out.split(reason)).toHaveLength(2);
    expect(out).toMatch(/systole\.yaml:1:\d+: error: /);
    expect(out).not.toContain("ha.cf:");
  });

  it("checks the configuration of another node with --node", async () => {
    const { exitCode, out } = await checkOf({}, { node: "cluster1" });
    expect([exitCode, out]).toEqual([0, expect.stringContaining("agents and secret files are not checked")]);
    expect((await checkOf({}, { node: "www" })).exitCode).toBe(6);
  });

  it("replaces control characters of the files", async () => {
    const { out } = await checkOf({ haresources: "master nginx\u001b[2J\n" });
    expect(out).toContain("file.control-character");
    // eslint-disable-next-line no-control-regex -- control characters are what it looks for
    expect(out).not.toMatch(/\u001b/);
  });
});
