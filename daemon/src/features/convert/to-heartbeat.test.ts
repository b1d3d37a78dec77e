// Tests `systole convert --to-heartbeat` with placement rules, which haresources cannot express.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { parse } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { makeWholeDirectory, SEED_SYSTOLE_YAML } from "../../testkit/seed-files.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { convert } from "./convert.js";

let out = "";
beforeEach(() => (out = temporaryDirectory()));

function convertBack(systoleYaml: string): { readonly code: number; readonly err: string } {
  const configuration = makeWholeDirectory(systoleYaml);
  const terminal = recordingTerminal();
  const code = convert(
    machine,
    { haDir: configuration.path, node: "master", toHeartbeat: true, out },
    terminal,
  );
  return { code, err: terminal.written.err };
}

it("refuses rules that haresources cannot express, each with its line", () => {
  const { code, err } = convertBack(`${SEED_SYSTOLE_YAML}    never: [cluster1]
constraints: [{ start: web, after: queue }]
resources: { queue: { agent: "heartbeat:queue" } }
`);
  expect(code).toBe(6);
  expect(err.match(/systole\.yaml:\d+/g)).toEqual(["systole.yaml:14", "systole.yaml:15", "systole.yaml:16"]);
  expect(err).toContain("`groups.web.never` cannot be converted");
});

it("leaves out the policy and the sites of nodes, with a note", () => {
  const { code, err } = convertBack(
    `${SEED_SYSTOLE_YAML.replace("address: 10.10.180.221", "address: 10.10.180.221, site: north")}policy: placement\n`,
  );
  expect(code).toBe(0);
  expect(err).toContain("note: policy: placement is left out");
  expect(err).toContain("note: `nodes.master.site` is left out");
  expect(readFileSync(join(out, "haresources"), "utf8")).toBe("master 10.10.180.220/24/eth0:0 nginx\n");
});

it("keeps fencing by watchdog in both directions, and says that heartbeat does not have it", () => {
  const keys =
    "plugins: [{ use: quorum-majority }]\nquorum: [majority]\nfencing: { watchdog: true, watchdog-timeout: 40s }\n";
  const { err } = convertBack(`${SEED_SYSTOLE_YAML}watchdog: /dev/watchdog1\n${keys}`);
  expect(err).toContain("note: only Systole fences by watchdog");
  const terminal = recordingTerminal();
  expect(convert(machine, { haDir: out, node: "master" }, terminal)).toBe(0);
  expect(parse(terminal.written.out)).toMatchObject({ watchdog: "/dev/watchdog1", ...parse(keys) });
});

it("leaves arguments in systole.yaml that haresources would split or drop", () => {
  const note = { agent: "heartbeat:note", arguments: ["2001:db8::1", "", "last"] };
  const { err } = convertBack(
    `${SEED_SYSTOLE_YAML.replace("nginx]", "note]")}resources: { note: ${JSON.stringify(note)} }\n`,
  );
  expect(err).toContain('cannot express the arguments of "note"');
  expect(readFileSync(join(out, "haresources"), "utf8")).toMatch(/ note\n$/);
  expect(parse(readFileSync(join(out, "systole.yaml"), "utf8"))).toEqual({ resources: { note } });
});
