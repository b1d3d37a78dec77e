// Operators' requests: what they leave in the record, what they warn of, and how they end.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import { HEARTBEAT_FILES, refusal, startedWith, writtenWith } from "./operating.js";
import { ask, saying } from "./results.js";
import { ADDRESS } from "./simulated-daemons.js";

const wish = (kind: string, node: string, forMs?: number) => ({ kind, group: "web", node, forMs });

it("requests last until an operator ends them", async () => {
  const { alpha } = await daemons(3);
  for (const [line, key, value] of [
    ["ban nginx bravo --for 90s", "wishes", [wish("ban", "bravo", 90_000)]],
    ["unban nginx bravo", "wishes", []],
    ["move nginx", "wishes", []],
    ["clear nginx", "wishes", []],
    ["move nginx charlie --for 10m", "wishes", [wish("move", "charlie", 600_000)]],
    ["move nginx --for 1m", "wishes", [wish("move", "alpha", 60_000)]],
    ["move nginx charlie", "wishes", []],
    ["clear", "wishes", []],
    ["ban nginx", "wishes", [wish("ban", "charlie")]],
    ["ban web", "wishes", [wish("ban", "charlie"), wish("ban", "alpha")]],
    ["disable nginx", "disabled", ["web"]],
    ["enable nginx", "disabled", undefined],
    ["maintenance on nginx", "maintenance", ["web"]],
    ["maintenance off nginx", "maintenance", []],
    ["node standby charlie", "modes", { charlie: "standby" }],
    ["node online charlie", "modes", {}],
    ["node maintenance", "modes", { alpha: "maintenance" }],
    ["node standby", "modes", { alpha: "standby" }],
    ["node online", "modes", {}],
    ["node standby alpha", "modes", { alpha: "standby" }],
    ["maintenance on", "maintenance", "cluster"],
  ] as const) {
    await alpha.must(line);
    expect.soft([line, (await alpha.status()).record?.[key]]).toEqual([line, value]);
  }
  expect(await alpha.systole("clear mail")).toMatchObject(refusal("mail"));
  expect(await alpha.systole("node standby third")).toMatchObject(refusal(/^systole node standby: .*third/));
  for (const line of [
    "attributes set season winter",
    "node attribute bravo up 1 --until-reboot",
    "node attribute alpha disk ssd",
  ])
    await alpha.must(line);
  expect(await ask(alpha, "attributes")).toEqual({
    code: 0,
    cluster: { season: "winter" },
    forever: { alpha: { disk: "ssd" }, bravo: {}, charlie: {} },
    reboot: { bravo: { up: "1" } },
  });
  expect(await alpha.must("attributes list")).toMatch(
    /\(cluster\) +season +forever +winter\nalpha +disk.*\nbravo +up +until reboot +1/,
  );
  for (const line of ["attributes delete season", "node attribute alpha disk"]) await alpha.must(line);
  expect(await alpha.must("attributes list")).not.toMatch(/season|disk/);
});

const MAJORITY = "plugins: [{ use: quorum-majority }]\nquorum: [majority]";
const RESTING = "# The last node is in standby.";

it.each([
  ["stop", 3, "", /^$/],
  ["stop", 3, MAJORITY, /afterwards a failure of bravo stops web, because charlie would have no quorum/],
  ["stop", 2, "", /afterwards a failure of bravo stops web/],
  ["stop", 2, MAJORITY, /afterwards a failure of bravo stops web/],
  ["node standby", 3, MAJORITY, /^$/],
  ["node standby", 2, "", /afterwards a failure of bravo stops web/],
  ["node standby bravo", 3, RESTING, /afterwards a failure of alpha stops web/],
  ["node standby", 2, RESTING, /no other node can serve web: .*bravo is in standby/],
  ["node standby bravo", 2, RESTING, /^$/],
  ["node maintenance bravo", 2, "", /a failure of alpha stops web, because bravo is in maintenance/],
  ["ban nginx bravo", 2, "", /a failure of alpha stops web, because .*banned it from bravo/],
])("%s among %i nodes with %j warns, and goes on without a terminal", async (line, count, yaml, warning) => {
  const { alpha, machines } = await writtenWith(count, yaml);
  if (yaml === RESTING) await machines.at(-1)?.must("node standby");
  expect(await alpha.systole(line)).toMatchObject({ code: 0, err: saying(warning) });
});

it("node standby takes a name in capitals, as its warning does", async () => {
  const { alpha } = await writtenWith(2);
  expect(await alpha.systole("node standby BRAVO")).toMatchObject({ code: 0 });
});

it("heartbeat's commands move groups and edit nodes", async () => {
  const haresources = `${HEARTBEAT_FILES.haresources}bravo 192.0.2.11/24\n`;
  const cluster = await startedWith({ ...HEARTBEAT_FILES, haresources });
  const { alpha } = cluster;
  for (const [line, owners] of [
    ["compat hb_takeover", "alpha,alpha"],
    ["compat hb_standby failback", "alpha,bravo"],
    ["takeover all", "alpha,alpha"],
    ["standby local", "bravo,alpha"],
    ["node standby", "bravo,bravo"],
    ["node online", "alpha,bravo"],
  ] as const) {
    await alpha.must(line);
    await cluster.pass(2000);
    expect([line, (await alpha.status()).groups.map(({ owner }) => owner).join()]).toEqual([line, owners]);
  }
  expect(await alpha.systole("compat hb_delnode bravo")).toMatchObject(
    refusal(/^hb_delnode: bravo is still running/),
  );
  for (const line of [
    "addnode,third",
    "setweight,third,50",
    "setsite,third,berlin",
    "delnode,third",
    "addnode,fourth,Fifth sixth",
  ]) {
    expect(await alpha.systole(`compat,hb_${line}`.split(","))).toEqual({ code: 0, out: "", err: "" });
    await cluster.pass(16_000);
  }
  expect(
    cluster
      .events("operator.requested")
      .slice(-4, -2)
      .map(({ fields }) => fields),
  ).toEqual([
    { kind: "node weight", node: "third", weight: 50 },
    { kind: "node site", node: "third", site: "berlin" },
  ]);
  expect(
    (await alpha.status()).nodes
      .map(({ name }) => name)
      .toSorted()
      .join(),
  ).toBe("alpha,bravo,fifth,fourth,sixth");
  expect(await alpha.must("node add delta")).toContain("also add it to the configuration files");
});

it("stop names the new owner; a request can be refused or time out; a second signal ends a daemon at once", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const { alpha, bravo } = cluster;
  expect(await alpha.must("stop")).toBe(`${ADDRESS}/24/eth0:0 runs on bravo. alpha has stopped.\n`);
  expect(await bravo.systole("standby")).toMatchObject(refusal(/^systole standby: /m));
  bravo.process("nginx")?.handlers.on("SIGTERM", () => undefined);
  expect(await bravo.systole("restart nginx --timeout 1")).toMatchObject({ code: 124 });
  const { daemon } = bravo;
  for (const signal of ["SIGTERM", "SIGTERM"] as const) daemon?.signal(signal);
  await cluster.pass(600);
  expect(daemon?.isAlive).toBe(true);
  daemon?.signal("SIGINT");
  await cluster.until(() => !daemon?.isAlive, 1000);
  const reason = saying(
    `a second signal ended it at once; these resources did not stop: ${ADDRESS}/24/eth0:0, nginx`,
  );
  expect(cluster.events("daemon.stopped").at(-1)?.fields).toMatchObject({ exitCode: 1, reason });
});
