// `systole drill` on real daemons with nginx. A client on another host checks the gap that the drill reports.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { nginxConf } from "./cluster-files.js";
import { describeInLab } from "./in-lab.js";
import { LabPower, powerFiles } from "./power.js";
import {
  HEARTBEAT_FILES,
  placementFiles,
  RebootingLab,
  THREE,
  TWO,
  WEB,
  type Name,
} from "./rebooting-lab.js";
import { waitFor } from "./wait.js";

vi.setConfig({ testTimeout: 300_000 });

let cluster: RebootingLab;
const PATIENCE = { timeoutMs: 120_000, everyMs: 200 } as const;
const tables = (): Promise<string> => cluster.lab.node("alpha").host.must(["nft", "list", "tables"]);
const cutBegun = (): Promise<unknown> =>
  waitFor("the cut", async () => (await tables()).includes("systole_drill"), PATIENCE);

describeInLab("a drill of three nodes with placement", () => {
  beforeAll(async () => void (cluster = await RebootingLab.open(THREE, placementFiles("auto"))));
  afterAll(() => cluster.close());

  it("is refused when the standby is not fit", async () => {
    const path = "/etc/nginx/nginx.conf";
    cluster.lab.node("bravo").write([{ path, text: nginxConf().replace("listen", "lissten") }]);
    const answer = await cluster.run("alpha", "drill", "--kill-daemon");
    cluster.lab.node("bravo").write([{ path, text: nginxConf() }]);
    expect(answer).toMatch(/^1: .*refused, and nothing was changed: .*bravo.*lissten/);
    expect(
      cluster.lab
        .node("alpha")
        .logTail(500)
        .match(/daemon.starting/g),
    ).toHaveLength(1);
  });

  it("moves the group and back without a gap, and leaves no ban", async () => {
    expect(await cluster.run("alpha", "drill")).toMatch(
      /^0: .*served by bravo, and runs on alpha now.*fault: no gap.*return: no gap/,
    );
    expect(await cluster.lab.statusOn("alpha")).toHaveProperty("record.wishes", []);
  });

  it("fails when the node that takes over answers with errors", async () => {
    const path = "/etc/nginx/nginx.conf";
    cluster.lab
      .node("bravo")
      .write([{ path, text: nginxConf().replace("listen 80;", "listen 80; return 502;") }]);
    const answer = await cluster.run("alpha", "drill");
    cluster.lab.node("bravo").write([{ path, text: nginxConf() }]);
    expect(answer).toMatch(/^1: .*runs on alpha now.*no other node answered for web/);
  });

  it("stops the service, judges the gap, and clears the failure", async () => {
    expect(await cluster.run("bravo", "drill", "--stop-service", "--max-gap", "1ms")).toMatch(
      /^1: .*longer than --max-gap/,
    );
    expect(await cluster.run("alpha", "status", "--check")).toMatch(/^0/);
  });

  it("kills the daemon and starts it again", async () => {
    expect(await cluster.run("alpha", "drill", "web", "--kill-daemon")).toMatch(
      /^0: .*served by bravo.*fault: a gap of.*earlier drills/,
    );
    await cluster.servedBy("alpha");
  });

  it("measures the gap of a cut as users see it, although its command is killed", async () => {
    const attempts = cluster.lab.askAlways(WEB);
    const command = cluster.run("alpha", "drill", "--cut-link");
    await cutBegun();
    cluster.kill("alpha", "--cut-link");
    await command;
    const answer = await cluster.run("bravo", "drill", "--follow");
    expect(answer).toMatch(/^0: .*runs on alpha now/);
    const times = attempts.filter(({ answeredBy }) => answeredBy !== undefined).map(({ doneMs }) => doneMs);
    const seenMs = Math.max(...times.map((ms, index) => ms - (times[index - 1] ?? ms)));
    process.stdout.write(`the lab's client saw a gap of ${Math.round(seenMs)} ms\n`);
    expect(Math.abs(1000 * Number(/fault: a gap of (\S+) s/.exec(answer)?.[1]) - seenMs)).toBeLessThan(500);
    expect(await tables()).not.toContain("systole_drill");
    expect(await cluster.run("alpha", "drill", "--list")).toMatch(
      /kill-daemon refused.*move passed.*cut-link passed/,
    );
  });
});

describeInLab("a drill of two nodes with heartbeat's files", () => {
  beforeAll(async () => void (cluster = await RebootingLab.open(TWO, HEARTBEAT_FILES)));
  afterAll(() => cluster.close());

  it("begins at the planned time, also under a new daemon", async () => {
    await cluster.run("alpha", "drill", "--at", "2h");
    expect(await cluster.run("bravo", "drill", "--cancel")).toMatch(/^0: cancelled on alpha/);
    expect(await cluster.run("alpha", "drill", "--at", "20s")).toMatch(/^0/);
    await cluster.run("alpha", "restart-daemon");
    await waitFor("the drill", () => cluster.lab.node("bravo").logTail().includes("drill.started"), PATIENCE);
    expect(await cluster.run("bravo", "drill", "--follow")).toMatch(
      /^0: .*runs on alpha now.*fault: no gap.*return: no gap/,
    );
  });

  it("cuts the link and brings the group back", async () => {
    expect(await cluster.run("alpha", "drill", "--cut-link", "--url", `tcp://${WEB}:80`)).toMatch(
      /^0: .*runs on alpha now.*a gap of/,
    );
  });

  it("leaves the end of a cut to the kernel, so that it ends without any process", async () => {
    void cluster.run("alpha", "drill", "--cut-link", "--for", "10s");
    await cutBegun();
    await cluster.lab.node("alpha").losePower(WEB);
    const reaches = async (): Promise<boolean> =>
      (await cluster.lab.client.run(["ping", "-c1", "-W1", "10.10.180.11"])).code === 0;
    expect(await reaches()).toBe(false);
    await waitFor("the end of the cut", reaches, PATIENCE);
  });
});

describeInLab("a drill with fencing", () => {
  let power: LabPower<Name>;

  beforeAll(async () => {
    cluster = await RebootingLab.open(THREE, [
      ...placementFiles("manual", "  - { use: ./power }\nfence: [power]\n"),
      ...powerFiles(THREE),
    ]);
    const { lab } = cluster;
    power = new LabPower({
      names: THREE,
      node: (name) => lab.node(name),
      afterPowerLoss: (name) => lab.node(name).losePower(WEB),
    });
    power.bootMs = 5000;
  });
  afterAll(async () => {
    power.close();
    await cluster.close();
  });

  it("needs consent, and goes on when the fenced node is back", async () => {
    expect(await cluster.run("bravo", "drill", "--kill-daemon")).toMatch(/^1: .*alpha will be fenced/);
    expect(await cluster.run("bravo", "drill", "--kill-daemon", "--ignore", "node-fenced")).toMatch(
      /^0: .*alpha is back after a restart.*runs on alpha now/,
    );
    expect(power.asked.find(({ action }) => action !== "status")?.node).toBe("alpha");
  });
});
