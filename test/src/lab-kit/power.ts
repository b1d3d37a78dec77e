// The power of the lab's machines, and the switch that nodes reach through a fence device.
import { appendFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { NODE_NAMES } from "./cluster-files.js";
import { type ViewFile, newBootId } from "./host-view.js";
import type { LabNode } from "./lab-node.js";
import type { Undo, LabNetwork } from "./network.js";

/** What the power switches need of the lab. */
interface Lab {
  readonly nodes: readonly LabNode[];
  readonly networks: readonly LabNetwork[];
  onClose(closer: () => unknown): void;
  node(name: string): LabNode;
}

/** As in the simulator. `caught`: reports success and does nothing; its status shows the truth. */
export type PowerBehaviour = "works" | "fails" | "hangs" | "caught";

interface PowerRequest {
  readonly id: string;
  readonly action: "off" | "on" | "reset" | "status";
  readonly node: string;
  readonly by: string;
  readonly hadPower: boolean;
}

/** The switch works in a lab whose nodes have this directory. */
export const POWER_DEVICE = "/etc/ha.d/power";
/** On a node that has this file, the device fails. */
export const POWER_REFUSES = "/var/www/power-refuses";
const ASKED = "/var/log/power.asked";
const ANSWERED = "/var/log/power.answered";
const LOOK_EVERY_MS = 10;
const SDK = fileURLToPath(new URL("../../../sdk/dist/index.js", import.meta.url));

const pluginFor = (names: readonly string[]): string => `import { existsSync } from "node:fs";
import { appendFile, readFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { definePlugin, FenceDevice } from ${JSON.stringify(SDK)};

const NODES = ${JSON.stringify(names)};
let last = 0;

async function ask(action, node, signal) {
  if (existsSync("${POWER_REFUSES}")) throw new Error("login refused");
  const id = \`\${process.pid}-\${(last += 1)}\`;
  await appendFile("${ASKED}", JSON.stringify({ id, action, node }) + "\\n");
  while (!signal.aborted) {
    const lines = (await readFile("${ANSWERED}", "utf8").catch(() => "")).split("\\n").slice(0, -1);
    const answer = lines.map((line) => JSON.parse(line)).find((one) => one.id === id);
    if (answer !== undefined) return answer.says;
    await delay(20);
  }
  return undefined;
}

export default definePlugin({
  name: "power",
  runtimes: ["node"],
  register(host) {
    host.provide(FenceDevice, "power", {
      inject: [],
      create: () => ({
        async execute(action, node, signal) {
          if (!NODES.includes(node)) return { ok: false, kind: "unknown-node", reason: "no such outlet" };
          const says = await ask(action, node, signal);
          if (says === "failed") return { ok: false, kind: "error", reason: "the switch is on fire" };
          return says === undefined ? { ok: false, kind: "timeout", reason: "it does not answer" } : { ok: true };
        },
        status: async (node, signal) => (await ask("status", node, signal)) ?? "unknown",
        list: async () => NODES,
      }),
    });
  },
});
`;

/** The files with which a node reaches the switch; `systole.yaml` names the plugin as `./power` and the device as `power`. */
export function powerFiles(names: readonly string[] = NODE_NAMES): readonly ViewFile[] {
  const manifest = {
    name: "power",
    version: "1.0.0",
    type: "module",
    exports: "./index.js",
    peerDependencies: { "@systole/sdk": "^1.0.0" },
  };
  return [
    { path: `${POWER_DEVICE}/package.json`, text: JSON.stringify(manifest) },
    { path: `${POWER_DEVICE}/index.js`, text: pluginFor(names) },
  ];
}

/** The same as a fence agent, which Pacemaker can run too. */
export const FENCE_AGENT: ViewFile = {
  path: `${POWER_DEVICE}/fence_dummy`,
  mode: 0o755,
  text: `#!/bin/sh
action=\${2:-}
[ $# -gt 0 ] || while IFS== read -r name value; do case $name in action) action=$value ;; plug | port) plug=$value ;; esac; done
case $action in
metadata) echo '<?xml version="1.0"?><resource-agent name="fence_dummy" shortdesc="lab"><parameters>
<parameter name="action"><content type="string"/></parameter><parameter name="plug"><content type="string"/></parameter></parameters>
<actions><action name="on"/><action name="off"/><action name="status"/><action name="monitor"/><action name="metadata"/></actions></resource-agent>' ;;
status | off)
  id=$$-$(date +%N)
  printf '{"id":"%s","action":"%s","node":"%s"}\\n' $id $action "$plug" >> ${ASKED}
  until answer=$(grep -s $id ${ANSWERED}); do sleep 0.02; done
  case $answer in *off*) exit 2 ;; esac ;;
esac
`,
};

/** Removes what a machine has only in its memory. `$1`: the addresses that it configures at boot. */
const FORGET = `ip -oneline address show scope global | while read -r _ device _ address _; do
  case " $1 " in *" \${address%/*} "*) ;; *) ip address del $address dev $device || true ;; esac
done
nft flush ruleset
find /run/ -xdev -mindepth 1 ! -path /run/lock -delete`;

export class Power {
  /** How the switch behaves for each target. Absent: it works. */
  readonly behaviours = new Map<string, PowerBehaviour>();
  /** How long a machine that the switch turns on takes until its daemon starts. */
  bootMs = 0;
  /** All requests, in order. */
  readonly asked: PowerRequest[] = [];
  /** `ACTION NODE` for each request that was carried out. */
  readonly done: string[] = [];
  /** The machines without power, each with what gives it its carriers back. */
  private readonly off = new Map<string, Promise<readonly Undo[]>>();
  private readonly booting = new Map<string, NodeJS.Timeout>();

  constructor(private readonly lab: Lab) {}

  /** Answers the fence devices until the lab is closed. */
  listen(): void {
    const served: Promise<void>[] = [];
    const timer = setInterval(
      () => served.push(...this.newRequests().map((one) => this.serve(one))),
      LOOK_EVERY_MS,
    );
    this.lab.onClose(async () => {
      clearInterval(timer);
      await Promise.all(served);
      for (const boot of this.booting.values()) clearTimeout(boot);
    });
  }

  orders(action: "off" | "on" | "reset"): readonly PowerRequest[] {
    return this.asked.filter((one) => one.action === action);
  }

  isOff(name: string): boolean {
    return this.off.has(name);
  }

  /** Carriers, processes, addresses, firewall rules and /run are gone at once. */
  async switchOff(name: string): Promise<void> {
    clearTimeout(this.booting.get(name));
    if (!this.off.has(name)) this.off.set(name, this.cut(this.lab.node(name)));
    await this.off.get(name);
  }

  /** Gives the machine power, without starting its daemon. */
  async boot(name: string): Promise<void> {
    const plugs = (await this.off.get(name)) ?? [];
    if (this.off.delete(name)) await Promise.all(plugs.map((plug) => plug()));
  }

  /** Does nothing to a machine whose daemon runs. */
  async switchOn(name: string): Promise<void> {
    await this.boot(name);
    if (!this.isOff(name) && !this.lab.node(name).isLaunched()) await this.lab.node(name).start();
  }

  private async cut(node: LabNode): Promise<readonly Undo[]> {
    const { networks } = this.lab;
    // The daemon must not notice the lost carrier, and no host must hear of the closed connections.
    node.freeze();
    const plugs = await Promise.all(networks.map((network) => network.pullCable(node.name)));
    await node.killAll();
    const own = networks.flatMap(({ attachments }) => attachments.filter(({ host }) => host === node.host));
    await node.shell(FORGET, own.map(({ address }) => address).join(" "));
    node.write([newBootId()]);
    return plugs;
  }

  private newRequests(): readonly PowerRequest[] {
    const fresh = this.lab.nodes.flatMap((asker) => {
      const seen = this.asked.filter(({ by }) => by === asker.name).length;
      const requests = asker
        .read(ASKED)
        .split("\n")
        .slice(seen, -1)
        .map((line) => JSON.parse(line) as PowerRequest);
      return requests.map((one) => ({ ...one, by: asker.name, hadPower: !this.isOff(one.node) }));
    });
    this.asked.push(...fresh);
    return fresh;
  }

  private async serve({ id, action, node, by }: PowerRequest): Promise<void> {
    const answer = (says: string): void =>
      appendFileSync(this.lab.node(by).outside(ANSWERED), `${JSON.stringify({ id, says })}\n`);
    if (action === "status") return answer((await this.off.get(node)) === undefined ? "on" : "off");
    const behaviour = this.behaviours.get(node) ?? "works";
    if (behaviour === "hangs") return;
    if (behaviour !== "works") return answer(behaviour === "fails" ? "failed" : "ok");
    if (action !== "on") await this.switchOff(node);
    if (action !== "off" && this.isOff(node)) {
      await this.boot(node);
      this.booting.set(
        node,
        setTimeout(() => void this.switchOn(node), this.bootMs),
      );
    }
    this.done.push(`${action} ${node}`);
    answer("ok");
  }
}
