// Creates the hosts of the demo in network namespaces: two nodes, an MQTT broker as their second link, and the witness in the runtime of a cloud.
// Each connection can be cut.
import type { ChildProcess } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import {
  GATEWAY,
  type Lab,
  openPair,
  LabBroker,
  LabError,
  NODE_NAMES,
  nginxConf,
  page,
  waitFor,
  type NodeName,
  type ViewFile,
} from "@systole/test/lab";
import { clusterKey } from "@systole/witness";

export type CloudKind = "workerd" | "lambda";

const HOST = fileURLToPath(new URL("witness-host.js", import.meta.url));
const SYSTOLE = fileURLToPath(new URL("../../../bin/systole", import.meta.url));
const SECRET = "the secret of this demo's witness, and of nothing else";
/** Port of the witness. */
const PORT = "8470";
/** Time limits for the start and the end of the witness. */
const START_MS = 30_000;
const END_MS = 5000;

export class DemoCluster {
  private constructor(
    readonly lab: Lab,
    readonly broker: LabBroker,
    private readonly cloud: ChildProcess,
  ) {}

  /** Returns when the witness answers. The daemons are not started. */
  static async open(kind: CloudKind): Promise<DemoCluster> {
    const key = await clusterKey(SECRET, "web");
    const files = { master: filesOf("master", key), cluster1: filesOf("cluster1", key) };
    const lab = await openPair({ files, clientIntervalMs: 20 });
    const folder = join(lab.directory, "function");
    const host = kind === "lambda" ? "lambda" : "workers";
    await lab.prepare(() =>
      lab.gateway.must([process.execPath, SYSTOLE, "witness", "function", host, folder]),
    );
    // The nodes have their key already.
    writeFileSync(join(folder, "witness.secret"), SECRET);
    const cloud = lab.gateway.spawn(
      [process.execPath, HOST, folder, GATEWAY, PORT],
      ["pipe", "pipe", "inherit"],
      // The lab removes this directory, with the temporary files of the runtimes.
      { TMPDIR: lab.directory },
    );
    const lines: string[] = [];
    if (cloud.stdout !== null)
      createInterface({ input: cloud.stdout }).on("line", (line) => lines.push(line));
    const broker = new LabBroker(lab.gateway, lab.directory);
    try {
      await broker.start();
      await waitFor(`the witness in ${kind}`, () => lines.includes("ready"), { timeoutMs: START_MS });
    } catch (error) {
      await lab.close();
      throw error;
    }
    return new DemoCluster(lab, broker, cloud);
  }

  /** Cuts both links between the nodes. */
  async cutNodes(): Promise<void> {
    await this.lab.inject({ kind: "cut", left: "master", right: "cluster1" });
    await this.broker.kill();
  }

  async mendNodes(): Promise<void> {
    await this.lab.inject({ kind: "mend" });
    await this.broker.start();
  }

  /** Drops everything that these nodes send to the witness. */
  async cutWitness(...names: readonly NodeName[]): Promise<void> {
    for (const name of names) await this.lab.node(name).host.must(rule("-A"));
  }

  async mendWitness(...names: readonly NodeName[]): Promise<void> {
    for (const name of names) await this.lab.node(name).host.must(rule("-D"));
  }

  /** Ends everything. Throws LabError when something is left. */
  async close(): Promise<void> {
    const ended = (): boolean => this.cloud.exitCode !== null || this.cloud.signalCode !== null;
    this.cloud.stdin?.end();
    await waitFor("the witness to end", ended, { timeoutMs: END_MS }).catch(() => undefined);
    return this.lab.close();
  }

  /** The last lines of both nodes' logs. */
  logs(): string {
    return NODE_NAMES.map((name) => `--- ${name}\n${this.lab.node(name).logTail(12)}`).join("\n");
  }
}

function rule(change: "-A" | "-D"): readonly string[] {
  return ["iptables", "-w", change, "OUTPUT", "-p", "tcp", "-d", GATEWAY, "--dport", PORT, "-j", "DROP"];
}

function filesOf(node: NodeName, key: string): ViewFile[] {
  if (!NODE_NAMES.includes(node)) throw new LabError(`there is no node ${node}`);
  return [
    ...["ha.cf", "systole.yaml", "haresources"].map((name) => ({
      path: `/etc/ha.d/${name}`,
      text: read(name),
    })),
    { path: "/etc/ha.d/authkeys", text: read("authkeys"), mode: 0o600 },
    { path: "/etc/ha.d/witness.key", text: `${key}\n`, mode: 0o600 },
    { path: "/etc/nginx/nginx.conf", text: nginxConf() },
    { path: "/var/www/html/index.html", text: page(node) },
  ];
}

function read(name: string): string {
  return readFileSync(new URL(`../${name}`, import.meta.url), "utf8");
}
