// Tests the conversion of files of keepalived and Pacemaker: the result, the comments on everything else, and the refusals.
import { chmodSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { convertTexts, COROSYNC, KEEPALIVED, PACEMAKER } from "../../testkit/foreign-files.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { makeHaDirectory, seedMachine } from "../../testkit/seed-files.js";
import { convertFiles } from "./convert.js";
import { systole } from "../../testkit/command-line.js";

const textOf = (...texts: string[]): string => convertTexts(texts).files[0]?.text ?? "";
const resultOf = (...texts: string[]): Record<string, unknown> =>
  parse(textOf(...texts)) as Record<string, unknown>;
const instance = (lines: string, name = "web", address = "192.0.2.10"): string =>
  `vrrp_instance ${name} {\ninterface eth0\nvirtual_ipaddress { ${address} }\n${lines}\n}\n`;
const dummies = (lines: string): string =>
  `primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\n${lines}`;

function directoryWith(files: Record<string, string>): string {
  const directory = makeHaDirectory(files);
  return directory.path;
}

describe("keepalived.conf", () => {
  it("is read for each node, with its conditions and definitions", () => {
    expect(resultOf(KEEPALIVED)).toMatchObject({
      groups: { web: { resources: ["192.0.2.10/24/eth0:1"], prefer: { alpha: 110, bravo: 100 } } },
      resources: { "web-track": { parameters: { "proxy.command": "pidof haproxy", "proxy.weight": -20 } } },
    });
    expect(textOf(KEEPALIVED)).not.toMatch(/TODO|Xq9Zv7Kp/);
  });

  it("of two nodes gives their addresses, and their differences are reported", () => {
    const files = [
      instance("unicast_peer { 192.0.2.12 }\nnotify_master /one"),
      instance("unicast_peer { 192.0.2.11 }\npriority 150\npreempt_delay 30\nnotify_master /two"),
    ];
    expect(resultOf(...files)).toMatchObject({
      nodes: { alpha: { address: "192.0.2.11" }, bravo: { address: "192.0.2.12" } },
      groups: { web: { failback: "after 30s" } },
    });
    expect(textOf(...files)).toMatch(/differ.*\n.*file1:5.*\/one\n.*file2:7.*\/two/);
  });

  it("lets a small weight decide between equal priorities", () => {
    expect(resultOf(KEEPALIVED.replace("110", "100"))).toMatchObject({ groups: { web: { stickiness: 0 } } });
  });

  it.each<readonly [string, object]>([
    [
      "/usr/bin/curl -sf -m 2 -o /dev/null http://localhost/up",
      { "c.http": "http://localhost/up", "c.timeout": 2 },
    ],
    ["curl -s http://localhost/ >/dev/null 2>&1", { "c.expect-status": "2xx,3xx,4xx,5xx" }],
    ["/bin/nc -z -w 9 127.0.0.1 25", { "c.tcp": "127.0.0.1:25" }],
    ["</dev/tcp/127.0.0.1/80", { "c.tcp": "127.0.0.1:80" }],
    ...[
      "curl -sfL http://localhost/",
      "curl -f https://localhost/",
      "curl http://localhost/ | grep up",
      "nc -zu ::1 53",
    ].map((command) => [command, { "c.command": command }] as const),
  ])("makes a request of the script `%s` only if it means the same", (script, parameters) => {
    const text = `vrrp_script c {\nscript "${script}"\ninterval 5\n}\n${instance("track_script { c }")}`;
    expect(resultOf(text)).toMatchObject({ resources: { "web-track": { parameters } } });
  });

  const weighted = (lines: string): string =>
    `vrrp_script c {\nscript "true"\nweight -20\n}\n${instance(`track_script { c }\n${lines}`)}`;

  it.each([
    [
      "priority 100\nnopreempt",
      "priority 90",
      { prefer: { alpha: 2, bravo: 1 }, failback: "auto", stickiness: 2 },
    ],
    ["priority 100\nnopreempt", "priority 70", { failback: "manual" }],
    ["priority 100\nnopreempt", "priority 90\nnopreempt", { failback: "manual" }],
    ["priority 255", "priority 250", { prefer: { alpha: 275, bravo: 250 } }],
  ])("lets a weight move the group as keepalived does, with %j and %j", (alpha, bravo, web) => {
    expect(resultOf(weighted(alpha), weighted(bravo))).toMatchObject({ groups: { web } });
  });

  it("delays the return after a check has recovered, and lets no route or script hold up the others", () => {
    const text = weighted(
      'preempt_delay 25\nvirtual_routes { 198.51.100.0/24 via 192.0.2.1 }\nnotify_master "slow"\nnotify "quick"',
    );
    const { resources } = resultOf(text, text);
    expect(resources).toMatchObject({
      "web-track": { parameters: { "preempt-delay": 25 } },
      "web-route-1": { parameters: expect.not.objectContaining({ start: expect.anything() }) },
      "web-notify": { parameters: { "on-start": expect.stringMatching(/^\(slow\) &\n\(quick /) } },
    });
  });

  it.each([
    ["test -e /run/healthy || systemctl stop keepalived", "This script stops keepalived"],
    ["if false; then\n  /etc/init.d/keepalived stop\nfi", "This script stops keepalived"],
    ["# do not stop keepalived\nkillall -0 keepalived", undefined],
    [undefined, "This script could not be read here"],
  ])("reads the script %j of a check", (script, advice) => {
    const text = weighted("").replace("true", "/etc/keepalived/check.sh");
    const { files } = convertTexts([text, text], {
      filesMatching: (path) => (script === undefined ? [] : [{ path, text: script }]),
    });
    expect(/TODO: ([\w ]+)/.exec(files[0]?.text ?? "")?.[1]).toBe(advice);
  });

  it("looks for the script of an included file beside the main file", () => {
    const included = {
      path: "conf.d/web.conf",
      text: weighted("").replace("true", "/etc/keepalived/check.sh"),
    };
    const script = { path: resolve("check.sh"), text: "pkill keepalived" };
    const { files } = convertTexts(["global_defs {\n}\ninclude conf.d/web.conf"], {
      filesMatching: (pattern) => [included, script].filter(({ path }) => resolve(path) === pattern),
    });
    expect(files[0]?.text).toContain("This script stops keepalived");
  });

  it("makes one group of a sync group, and tracks its interfaces", () => {
    const text = `vrrp_sync_group all { group { web inner } }\n${instance("")}${instance("", "inner", "2001:db8::1/64 dev eth1")}`;
    expect(resultOf(text)).toMatchObject({
      groups: { all: { resources: ["192.0.2.10/32/eth0", "2001:db8::1/64/eth1"] } },
      resources: { "all-track": { parameters: { "link-eth1.interface": "eth1" } } },
    });
  });
});

describe("Pacemaker's configuration", () => {
  it.each(Object.entries(PACEMAKER))("is converted from %s", (_form, text) => {
    const converted = textOf(COROSYNC, text);
    const rack = {
      parameters: { password: { file: "/etc/ha.d/rack.password.secret" } },
      hosts: { alpha: "1", bravo: "2" },
    };
    expect(parse(converted)).toMatchObject({
      timings: { deadtime: "5s" },
      nodes: { bravo: { address: "192.0.2.12" } },
      plugins: [{ with: { devices: { rack } } }],
      fencing: { action: "off", nodes: { alpha: { levels: ["rack"] } } },
      groups: { web: { resources: ["ip"], prefer: { alpha: 50, bravo: -5 } }, data: { promotable: {} } },
      resources: {
        ip: {
          agent: "ipaddr",
          arguments: ["192.0.2.10"],
          monitor: { every: "5s" },
          timeouts: { start: "120s" },
        },
      },
      constraints: [
        { together: ["data", "web"], role: "promoted" },
        { start: "web", after: "data", role: "promoted" },
      ],
    });
    expect(converted.match(/TODO: [\w ]+/g)).toEqual([
      "TODO: In Systole this outweighs a score below 0",
      "TODO: There is no quorum",
    ]);
  });

  it.each([
    ["colocation x inf: a b c", [{ together: ["a", "b"] }, { together: ["b", "c"] }]],
    [
      "colocation x -9: ( a b ) c",
      [
        { apart: ["c", "a"], score: 9 },
        { apart: ["c", "b"], score: 9 },
      ],
    ],
    [
      "order x inf: a ( b c )",
      [
        { start: "b", after: "a" },
        { start: "c", after: "a" },
      ],
    ],
    ["order x 0: a:stop b:stop", [{ start: "a", after: "b", score: 1 }]],
    ["group g a b\norder x inf: a b c", [{ start: "c", after: "g" }]],
  ])("converts %j", (line, constraints) => {
    expect(resultOf(dummies(line))["constraints"]).toEqual(constraints);
  });

  it.each([
    ["systemd:haproxy", { agent: "haproxy" }],
    ["ocf:heartbeat:nginx params configfile=/a", { agent: "nginx", parameters: { configfile: "/a" } }],
    ["ocf:heartbeat:nginx params port=81", { agent: "ocf:heartbeat:nginx", handover: true }],
    ["lsb:apache2", { agent: "lsb:apache2", handover: true }],
  ])("lets a switchover hand over %s", (primitive, proxy) => {
    const { resources } = resultOf(`primitive proxy ${primitive}\nprimitive db lsb:mysql\n`, COROSYNC);
    expect(resources).toMatchObject({ proxy, db: expect.not.objectContaining({ handover: true }) });
  });

  it("gets a majority with three nodes", () => {
    expect(resultOf(dummies("node charlie"), "quorum {\nwait_for_all: 1\n}")).toMatchObject({
      plugins: [{ use: "quorum-majority", with: { waitForAll: true } }],
      defaults: { "no-quorum": "stop" },
    });
  });

  it("has its passwords in private files, and an existing key stays", async () => {
    const out = directoryWith({ crm: PACEMAKER.crm, "cluster.key": "old", "rack.password.secret": "" });
    expect(
      await convertFiles(
        machine,
        [join(out, "crm")],
        { haDir: out, out, force: true },
        recordingTerminal(),
        seedMachine(),
      ),
    ).toBe(0);
    expect(
      ["cluster.key", "rack.password.secret"].map((name) => readFileSync(join(out, name), "utf8")),
    ).toEqual(["old", "Xq9Zv7Kp\n"]);
    expect(statSync(join(out, "rack.password.secret")).mode & 0o777).toBe(0o600);
    expect(textOf(`${PACEMAKER.crm}property stonith-enabled=false`)).not.toContain("Xq9Zv7Kp");
  });
});

it.each([
  ["keepalived.conf", KEEPALIVED, /(?<!ipaddress \{|eth0:1)\n/g, "$&odd@ 1\n"],
  ["corosync.conf", COROSYNC, /\n/g, "$&odd@: 1\n"],
  ["cib.xml", PACEMAKER.cib, /\n(?=.)/g, "<odd@/>"],
  ["attributes of cib.xml", PACEMAKER.cib, / id=/g, ' odd@="1" id='],
  ["crm's text", PACEMAKER.crm, /(?<!\\)\n/g, " odd@=1\n"],
  ["the old text of pcs", PACEMAKER.oldPcs, /^( *).+\n(?!\1 )/gm, "$&$1odd@: 1\n"],
  ["the new text of pcs", PACEMAKER.newPcs, /^( *).+\n(?!\1 )/gm, "$&$1odd@: 1\n"],
])("nothing unknown in %s is dropped silently", (_form, text, places, addition) => {
  let count = 0;
  const changed = text
    .replaceAll(places, addition)
    .replaceAll("odd@", () => `odd${(count += 1)}x`)
    .replace(/(web\n)(odd.*\n)\{/, "$1{\n$2");
  const { files } = convertTexts(text === COROSYNC ? [changed, dummies("")] : [changed]);
  expect(count).toBeGreaterThan(9);
  expect(
    changed.match(/odd\d+x/g)?.filter((word) => !files.some((file) => file.text.includes(word))),
  ).toEqual([]);
});

it.each([
  [["node alpha\nkeepalive 1"], "of another kind"],
  [[KEEPALIVED, "keepalive 1"], "file2: this is no file of keepalived"],
  [[instance("", "web", "192.0.2.10;")], "file1:3: "],
  [[COROSYNC], "it has no resources"],
  [[KEEPALIVED, PACEMAKER.cib], "file2: the files do not belong together"],
  [["\nvrrp_instance a {"], "file1:2: the block vrrp_instance is not closed"],
  [[`$A=$A\n${instance("$A")}`], "$A uses itself"],
  [[instance("a {".repeat(40))], "more than 32 levels"],
  [[PACEMAKER.cib.slice(0, 500)], "the XML is damaged"],
])("refuses damaged files, case %#", (texts, message) => {
  expect(() => convertTexts(texts)).toThrow(message);
});

it("writes private files from a private source", async () => {
  const out = directoryWith({ "keepalived.conf": KEEPALIVED });
  const source = join(out, "keepalived.conf");
  chmodSync(source, 0o600);
  const options = { haDir: out, out, node: "alpha", nodes: "alpha,bravo" };
  expect(await convertFiles(machine, [source], options, recordingTerminal(), seedMachine())).toBe(0);
  expect(statSync(join(out, "systole.yaml")).mode & 0o777).toBe(0o600);
});

it("says how to convert the files of heartbeat", async () => {
  const path = `${makeHaDirectory().path}/ha.cf`;
  expect((await systole("convert", path)).err).toMatch(/ha.cf: .* for heartbeat's files use --ha-dir/);
});
