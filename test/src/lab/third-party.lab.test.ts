// Plugins of other authors: written, built, tested and run with only the published packages, outside the checkout.
import { afterAll, beforeAll, expect, it } from "vitest";
import type { NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, PATIENCE_MS } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { soakUnless } from "../soak.js";
import { pageText } from "../lab-kit/page-steps.js";
import { openPair } from "../lab-kit/pair.js";
import { waitFor } from "../lab-kit/wait.js";
import {
  DAEMON_LOG,
  filesOfExample,
  filesOfProtocols,
  InstalledNodes,
  PackedSite,
  POWER_LOG,
} from "./installed-systole.js";

type PageStep =
  | { readonly kind: "command"; readonly where: string; readonly command: string; readonly prints: string }
  | { readonly kind: "file"; readonly path: string; readonly text: string };

const BLOCK = /<!-- (in|on|file) (.+) -->\n\n```\w+\n([\s\S]*?)```/g;

/** The steps of a documentation page, in its order; blocks without a marker are not steps. */
function stepsOfPage(name: string): readonly PageStep[] {
  const page = pageText(`docs/${name}`);
  return [...page.matchAll(BLOCK)].flatMap(([, marker, where = "", text = ""]): readonly PageStep[] => {
    if (marker === "file") return [{ kind: "file", path: where, text }];
    return text
      .trimEnd()
      .split("\n")
      .map((line) => {
        const [command = "", prints = ""] = line.split(/\s+# /);
        return { kind: "command", where, command, prints };
      });
  });
}

const KINDS = [
  "transport",
  "authenticator",
  "membership",
  "resource-policy",
  "resource-agent",
  "fence-device",
  "quorum",
  "store",
  "notifier",
  "check",
];
const EVENTS = "/var/log/cluster-events.jsonl";
/** The tsconfig.json that `systole plugin new` writes into a package. */
const TSCONFIG = "daemon/templates/package/tsconfig.template.json";
/** What authors build with, and what the example needs. */
const FOR_AUTHORS = ["typescript", "@types/node", "valibot"];
const SETUP_MS = 300_000;

/** A faulty plugin: reports an event, throws in a timer, and never clears an interval. */
const FAULTY = {
  "unruly/package.json": JSON.stringify({
    name: "unruly",
    version: "1.0.0",
    type: "module",
    exports: "./index.js",
    peerDependencies: { "@systole/sdk": "^1.0.0" },
  }),
  "unruly/index.js": `import { defineEvent, definePlugin, eventReporter, Logger, Notifier } from "@systole/sdk";
const EVENTS = { "unruly.woke": defineEvent("warn", { who: "text" }, "wakes {who}") };
export default definePlugin({
  name: "unruly",
  runtimes: ["node"],
  register(host) {
    host.provide(Notifier, "unruly", {
      inject: [Logger],
      create(log) {
        eventReporter(EVENTS, log)("unruly.woke", { who: "everybody" });
        setInterval(() => undefined, 1000);
        setTimeout(() => { throw new Error("bug"); }, 300);
        return { notify: async () => undefined };
      },
    });
  },
});
`,
};

describeInLab("a plugin outside the checkout", () => {
  let site: PackedSite;
  let lab: Lab | undefined;
  let nodes: InstalledNodes | undefined;

  beforeAll(async () => {
    site = await PackedSite.open(FOR_AUTHORS);
    site.copy("examples/custom-plugin", "custom-plugin");
    for (const [path, text] of Object.entries(FAULTY)) site.write(path, text);
  }, SETUP_MS);

  const systole = (...args: readonly string[]) => site.run(".", process.execPath, site.systole, ...args);

  for (const kind of KINDS)
    it(
      `systole plugin new ${kind}: the generated package builds and passes its contract`,
      { timeout: SETUP_MS, ...soakUnless(kind === "resource-agent") },
      async () => {
        const directory = `new-${kind}`;
        expect(await systole("plugin", "new", kind, "sample", "--directory", site.path(directory))).toContain(
          "Wrote",
        );
        await systole("plugin", "link", site.path(directory));
        await site.run(directory, site.path("node_modules/.bin/tsc"));
        expect(await site.run(directory, process.execPath, "--test", "dist/contract.test.js")).toMatch(
          /fail 0\b/,
        );
        expect(await systole("plugin", "test", site.path(directory))).toMatch(
          /passes its contract tests: \d+ passed, 0 failed/,
        );
      },
    );

  it(
    "examples/custom-plugin builds and passes its contracts",
    async () => {
      await site.run("custom-plugin", "cp", site.ownFile(TSCONFIG), "tsconfig.json");
      await systole("plugin", "link", site.path("custom-plugin"));
      await site.run("custom-plugin", site.path("node_modules/.bin/tsc"));
      const said = await systole("plugin", "test", site.path("custom-plugin"));
      expect(said).toMatch(/passes its contract tests: \d+ passed, 0 failed/);
      expect(
        said.match(
          /^(transport tcp|authenticator hmac|resource-agent program|fence-device command|notifier file)$/gm,
        ),
      ).toHaveLength(5);
    },
    SETUP_MS,
  );

  it(
    "a generated membership and resource policy run a cluster: the nodes find each other, move the group and take over",
    { timeout: SETUP_MS, tags: "soak" },
    async () => {
      lab = await openPair({ files: filesOfProtocols(site) });
      nodes = new InstalledNodes(lab, site);
      nodes.startAll();
      expect(await nodes.holdersWhenServedBy("master")).toEqual(["master"]);
      await lab.node("master").host.must([process.execPath, site.systole, "standby"]);
      expect(await nodes.holdersWhenServedBy("cluster1")).toEqual(["cluster1"]);
      nodes.signal("cluster1", "SIGKILL");
      // A killed daemon leaves its address behind.
      expect(await nodes.holdersWhenServedBy("master")).toContain("master");
      await lab?.close();
    },
  );

  it(
    "examples/custom-plugin runs a cluster with its transport, authenticator, agent and notifier",
    async () => {
      lab = await openPair({
        variant: { resources: "10.10.180.220/24/eth0:0 worker" },
        files: { master: filesOfExample(site, "master"), cluster1: filesOfExample(site, "cluster1") },
      });
      nodes = new InstalledNodes(lab, site);
      nodes.startAll();
      await waitFor(
        "the worker to run on master alone, both nodes hearing each other over tcp",
        async () => {
          const status = await nodes?.status("master");
          const links = status?.nodes.find(({ name }) => name === "cluster1")?.links;
          return (
            workers("master") === 1 &&
            workers("cluster1") === 0 &&
            links?.find(({ name }) => name === "tcp")?.state === "up"
          );
        },
        { timeoutMs: PATIENCE_MS, describe: () => lab?.node("master").logTail() ?? "" },
      );
      expect(lab.holders.now()).toEqual(["master"]);
      const status = await nodes?.status("cluster1");
      // Over two media most frames arrive twice, and one may overtake the first status; none may be refused for its signature.
      expect(
        Object.keys(status?.counters.framesRefused ?? {}).filter(
          (reason) => !["duplicate", "stale"].includes(reason),
        ),
      ).toEqual([]);
      expect(status?.counters.framesReceived).toBeGreaterThan(0);
      expect(lab.node("master").read(EVENTS)).toContain('"name":"node.changed"');
    },
    SETUP_MS,
  );

  it("systole plugin list shows the plugin and its directory", async () => {
    const said = await lab
      ?.node("master")
      .host.must([process.execPath, site.systole, "plugin", "list", "--node", "master", "--json"]);
    const { plugins } = JSON.parse(said ?? "") as {
      readonly plugins: readonly { name: string; from: string }[];
    };
    expect(plugins.find(({ name }) => name === "custom-plugin")?.from).toBe(site.path("custom-plugin"));
    expect(plugins.find(({ name }) => name === "transport-udp")?.from).toContain(site.directory);
  });

  it("examples/custom-plugin fences an unreachable node before the other node takes over", async () => {
    nodes?.signal("master", "SIGKILL");
    await waitFor("the worker to run on cluster1", () => workers("cluster1") === 1, {
      timeoutMs: PATIENCE_MS,
      describe: () => lab?.node("cluster1").logTail() ?? "",
    });
    expect(lab?.node("cluster1").read(POWER_LOG)).toContain("reset master\n");
    const eventNames = () => {
      const lines = lab?.node("cluster1").read(EVENTS).split("\n").slice(0, -1) ?? [];
      return lines.map((line) => (JSON.parse(line) as { readonly name: string }).name);
    };
    // Notifiers run beside the takeover, at their own pace.
    await waitFor("the notifier to be told of it", () => eventNames().includes("fence.done"), {
      timeoutMs: PATIENCE_MS,
      describe: () => eventNames().join(" "),
    });
    const names = eventNames();
    expect(names.indexOf("fence.done")).toBeGreaterThan(names.indexOf("node.changed"));
  });

  it("systole events shows the event of a plugin as its sentence", async () => {
    const said = await lab?.node("cluster1").host.must([process.execPath, site.systole, "events"]);
    expect(said).toContain("cluster1 wakes everybody");
  });

  it("a plugin that throws in a timer and leaves another one open is named in the log, and the daemon stops in order", async () => {
    const cluster1 = lab?.node("cluster1");
    const daemons = () => nodes?.daemons("cluster1") ?? [];
    expect(cluster1?.read(DAEMON_LOG)).toMatch(/plugin\.failed.*unruly/);
    expect(daemons().length).toBeGreaterThan(0);
    nodes?.signal("cluster1", "SIGTERM");
    await waitFor("the daemon to end", () => daemons().length === 0, { timeoutMs: PATIENCE_MS });
    expect(workers("cluster1")).toBe(0);
    expect(cluster1?.read(DAEMON_LOG)).toMatch(/daemon\.left-open.*Timeout.*unruly/);
    expect(cluster1?.read(DAEMON_LOG)).toContain("daemon.stopped");
  });

  it(
    "docs/tutorials/first-plugin.md works line by line",
    async () => {
      await lab?.close();
      lab = await openPair({ variant: { resources: "10.10.180.220/24/eth0:0 lamp" } });
      const steps = ["tutorials/first-plugin.md", "reference/plugins.md"].flatMap(stepsOfPage);
      expect(steps.map(({ kind }) => kind)).toContain("file");
      expect(steps).toContainEqual(expect.objectContaining({ where: "a node" }));
      for (const step of steps) {
        const { said, prints } = await follow(step);
        expect(said).toContain(prints);
      }
    },
    SETUP_MS,
  );

  afterAll(async () => {
    await lab?.close();
    site.close();
  });

  /** Simulates the registry and the service manager; every other command runs as printed. */
  async function follow(step: PageStep): Promise<{ readonly said: string; readonly prints: string }> {
    if (step.kind === "file") {
      site.write(step.path, step.text);
      return { said: step.text, prints: "definePlugin" };
    }
    const { where, prints } = step;
    const command = step.command.replace(/npm install$/, "systole plugin link");
    const script = `export HOME=${site.directory} PATH=${site.path("node_modules/.bin")}:$PATH\n${command}`;
    if (where !== "a node") return { said: await site.run(".", "bash", "--norc", "-c", script), prints };
    if (command.startsWith("systemctl")) {
      if (lab !== undefined) new InstalledNodes(lab, site).start("master");
      return { said: prints, prints };
    }
    return { said: await printsOnMaster(script, prints), prints };
  }

  /** Repeats a command until it prints what it must, because the cluster needs a moment. */
  async function printsOnMaster(script: string, prints: string): Promise<string> {
    const master = lab?.node("master");
    let said = "";
    await waitFor(
      script,
      async () => {
        const answer = await master?.host.run(["bash", "--norc", "-c", script]);
        said = `${answer?.stdout ?? ""}${answer?.stderr ?? ""}`;
        return answer?.code === 0 && said.includes(prints);
      },
      { timeoutMs: PATIENCE_MS, everyMs: 300, describe: () => `${said}\n${master?.logTail() ?? ""}` },
    );
    return said;
  }

  function workers(node: NodeName): number {
    const processes = lab?.node(node).host.processes() ?? [];
    return processes.filter(({ commandLine }) => commandLine.startsWith("/usr/bin/sleep 100000")).length;
  }
});
