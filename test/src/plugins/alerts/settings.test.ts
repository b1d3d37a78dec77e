// Tests `alerts` in systole.yaml: the example of the page, and problems with their places.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { loadConfig } from "../../../../daemon/src/testkit/load-config.js";
import type { MachineFacts } from "../../../../daemon/src/node/config/machine-facts.js";
import { machine } from "../../../../daemon/src/testkit/real-machine.js";
import {
  makeWholeDirectory,
  SEED_SYSTOLE_YAML,
  seedMachine,
} from "../../../../daemon/src/testkit/seed-files.js";
import { temporaryDirectory } from "../../../../daemon/src/testkit/temporary-directory.js";
import { SENDMAIL } from "../../../../plugins/alerts/src/settings.js";
import type { AlertReceiver } from "@systole/alerts";

declare module "@systole/core" {
  interface ClusterModel {
    readonly alerts?: readonly AlertReceiver[];
  }
}

const page = (name: string): string =>
  readFileSync(new URL(`../../../../docs/${name}.md`, import.meta.url), "utf8");
const EXAMPLE = /<!-- alerts -->\n```yaml\n([^]*?)```/.exec(page("guides/monitoring"))?.[1] ?? "";

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

function filesWith(alerts: string): string {
  const files = makeWholeDirectory(`${alerts}${SEED_SYSTOLE_YAML}`);
  return files.path;
}

function load(alerts: string, changes: Partial<MachineFacts> = { isExecutableFile: () => true }) {
  return loadConfig(machine, { haDirectory: filesWith(alerts), facts: seedMachine(changes) });
}

describe("alerts in systole.yaml", () => {
  it("are those of the page, with one receiver for each recipient", () => {
    const {
      model,
      problems: [exposed, ...problems],
    } = load(EXAMPLE);
    expect(exposed?.code).toBe("file.secret-readable");
    expect(problems.map(({ message }) => /has no file ([^,]+)/.exec(message)?.[1])).toEqual([
      "/etc/ha.d/slack.url",
      "/etc/ha.d/ntfy.token",
    ]);
    expect(model?.alerts?.map(({ to }) => to)).toEqual([
      { kind: "mail", address: "ops@example.com" },
      { kind: "webhook", url: { file: "/etc/ha.d/slack.url" }, format: "slack" },
      {
        kind: "webhook",
        url: "https://ntfy.example.com/cluster",
        format: "ntfy",
        headers: { Authorization: { file: "/etc/ha.d/ntfy.token" } },
      },
      ...["192.0.2.5", "192.0.2.6"].map((recipient) => ({
        kind: "program",
        program: "/usr/local/lib/alert_snmp.sh",
        recipient,
        variables: { trap_node_states: "all" },
      })),
    ]);
    expect(model?.alerts?.[3]).toMatchObject({ on: ["node", "fencing", "resource"], timeoutMs: 30_000 });
  });

  it("without `on` are incidents; a webhook without `format` keeps its single events too", () => {
    const entries = "- mail: ops\n- { webhook: https://a, format: json }\n- webhook: https://a\n";
    expect(load(`alerts:\n${entries}`).model?.alerts?.map(({ on }) => on.join())).toEqual([
      "incident",
      "incident",
      "node,fencing,resource,incident",
    ]);
  });

  it.each([
    ["- program: alert.sh", '2:12 `alerts[0].program` is "alert.sh"; write the full path'],
    ["- mail: ops at example.com", '2:9 `alerts[0].mail` is "ops at example.com"; write one mail address'],
    ["- webhook: ftp://example.com/hush", "2:12 `alerts[0].webhook` is not valid; write a URL"],
    ["- webhook: https://me:hush@example.com/", "2:12 `alerts[0].webhook` is not valid; write a URL"],
    [
      "- { program: /a, recipients: [] }",
      "2:30 `alerts[0].recipients` is a list; name at least one recipient",
    ],
    [
      "- { mail: ops, on: [node.chaged] }",
      '2:21 `alerts[0].on[0]` is "node.chaged"; did you mean "node.changed"?',
    ],
    ["- { mail: ops, webhook: https://a }", "2:3 `alerts[0]` is a mapping; write exactly one of"],
    ["- { mail: ops, format: slack }", "2:3 `alerts[0]` is a mapping; only a webhook"],
    [
      "- { webhook: https://a, headers: { A: hushä } }",
      "`alerts[0].headers.A` is not valid; write printable",
    ],
    ["- { mail: ops, with: { A: hush } }", "2:3 `alerts[0]` is a mapping; only a program"],
  ])("with a mistake are an error with its place: %s", (entry, expected) => {
    const { model, problems } = load(`alerts:\n${entry}\n`);
    expect(model).toBeUndefined();
    const texts = problems.map(({ line, column, message }) => `${line}:${column} ${message}`);
    expect(texts).toEqual([expect.stringContaining(expected)]);
    expect(texts.join()).not.toContain("hush");
  });

  it("that this machine cannot send are only a warning, because the cluster serves without them", () => {
    const present = join(directory, "alert.sh");
    writeFileSync(present, "");
    const entries = `alerts:\n- program: ${present}\n- program: /nowhere/alert.sh\n- mail: ops\n`;
    const { model, problems } = load(entries, {
      isExecutableFile: () => false,
      namesIn: (directory) => (directory === "/usr/sbin" || directory === "/nowhere" ? [] : ["alert.sh"]),
    });
    expect(model).toBeDefined();
    expect(problems.filter(({ message }) => /alert|mail/.test(message))).toMatchObject([
      {
        severity: "warning",
        line: 2,
        message: `${present} is not executable, so its alerts fail; run \`chmod +x ${present}\``,
      },
      { severity: "warning", line: 3, message: expect.stringContaining("no program /nowhere/alert.sh") },
      { severity: "warning", line: 4, message: expect.stringContaining(`no program ${SENDMAIL}`) },
    ]);
  });
});
