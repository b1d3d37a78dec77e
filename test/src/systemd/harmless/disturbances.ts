// What happens to clusters every day, and leaves nginx and its node healthy. Each disturbance ends by itself.
import type { Dice } from "../../lab-kit/dice.js";
import { YAML_FILE } from "../../lab-kit/machine-files.js";
import type { Machine } from "../site.js";
import { BACKEND_PORT, edit, type HarmlessCluster } from "./cluster.js";

export interface Scene extends HarmlessCluster {
  readonly dice: Dice;
  /** The node that serves the visitors, and one that does not. */
  readonly owner: Machine;
  readonly spare: Machine;
  /** Either of them. */
  readonly node: Machine;
  /** Runs a script, and notes it in the story of the round. Its failure is part of the disturbance. */
  readonly run: (machine: Machine, script: string) => Promise<void>;
}

export interface Disturbance {
  /** Two that name the same thing are not harmless together. With `placement`, groups may move. */
  readonly touches: readonly (
    | "placement"
    | "check"
    | "heartbeats"
    | "votes"
    | "backend"
    | "packages"
    | "nginx"
    | "file"
  )[];
  readonly cause: (scene: Scene) => Promise<unknown>;
  /** What the manual leaves to the operator, when all disturbances of the round that began at `since` have ended. */
  readonly afterwards?: (scene: Scene, since: string) => Promise<unknown>;
}

/** Lengths of pauses and network cuts that the preset `vm` tolerates. Longer ones cost requests; docs/reference/systole-yaml.md has the limits. */
const PAUSES_S = [1, 2.6, 3.3];
const CUTS_S = [1, 1.6];

const dropping = (rule: string, seconds: number): string =>
  `nft 'add table inet away; add chain inet away out { type filter hook output priority 0; }; add rule inet away out ${rule}'; sleep ${seconds}; nft delete table inet away`;

const nextCheck = (script: string, seconds: number): string =>
  `echo '${script}' > /run/next-check; sleep ${seconds}; rm -f /run/next-check`;

export const DISTURBANCES: Readonly<Record<string, Disturbance>> = {
  "a slow check": {
    touches: ["check"],
    cause: ({ run, owner, dice }) => run(owner, nextCheck(`sleep ${dice.one([5, 19, 25])}`, 33)),
  },
  "a check that fails once": {
    touches: ["check"],
    cause: ({ run, owner }) => run(owner, nextCheck("exit 1", 12)),
  },
  "a backend that is away": {
    touches: ["backend", "heartbeats"],
    cause({ run, nodes, dice }) {
      const script = dropping(
        `tcp dport ${BACKEND_PORT} ${dice.one(["drop", "reject"])}`,
        dice.one([10, 70]),
      );
      return Promise.all(nodes.map((node) => run(node, script)));
    },
  },
  "a vote that is away": {
    touches: ["votes", "placement", "backend", "file", "packages"],
    cause: ({ run, witness, spare, dice }) =>
      run(witness ?? spare, away(witness ? "systole-witness" : "systole", dice.one([2, 20]))),
  },
  "a daemon that pauses": {
    touches: ["heartbeats"],
    cause: ({ run, node, dice }) =>
      run(
        node,
        `pid=$(systemctl show --value -p MainPID systole); [ $pid = 0 ] || { kill -STOP $pid; sleep ${dice.one(PAUSES_S)}; kill -CONT $pid; }`,
      ),
  },
  "heartbeats that are lost": {
    touches: ["heartbeats"],
    cause: ({ run, node, dice }) => run(node, dropping("meta l4proto udp drop", dice.one(CUTS_S))),
  },
  "a move with a slow start and stop": {
    touches: ["placement"],
    async cause({ run, nodes, node, spare, dice }) {
      const seconds = dice.one([0, 0, 5, 70]);
      await Promise.all(nodes.map((one) => one.must(`echo ${seconds} > /run/shop-delay`)));
      await run(node, `systole move web ${spare.name} --timeout 200 # a start takes ${seconds} s`);
      await run(node, "sleep 6; systole clear web");
      await Promise.all(nodes.map((one) => one.must("rm /run/shop-delay")));
    },
  },
  "a slow restart of the shop": {
    touches: ["placement", "packages"],
    cause: ({ run, owner, dice }) =>
      run(
        owner,
        `echo ${dice.one([1, 8, 35])} > /run/shop-delay; systemctl restart shop; rm /run/shop-delay`,
      ),
  },
  "an upgrade of the shop": {
    touches: ["packages", "placement"],
    cause: ({ run, node }) => run(node, "dpkg --install shop.deb"),
  },
  "a move to a node that upgrades the shop": {
    touches: ["packages", "placement"],
    cause: ({ run, spare }) =>
      run(
        spare,
        `dpkg --install shop.deb & sleep 1; systole move web ${spare.name}; wait; systole clear web`,
      ),
  },
  "an upgrade of nginx": {
    touches: ["packages", "placement", "nginx"],
    cause: ({ run, node }) => run(node, "apt-get -qy --reinstall install nginx"),
  },
  "an upgrade of Systole": {
    touches: ["packages", "heartbeats", "file"],
    cause: ({ run, node }) => run(node, "dpkg --install systole_*.deb && systole restart-daemon"),
  },
  "an upgrade of systemd": {
    touches: ["packages"],
    cause: ({ run, node }) => run(node, "systemctl daemon-reexec; systemctl restart systemd-journald dbus"),
  },
  "a mistake in nginx.conf": {
    touches: ["nginx"],
    cause: ({ run, node, dice }) =>
      run(node, mistaken("/etc/nginx/nginx.conf", `systemctl reload nginx || sleep ${dice.one([1, 15])}`)),
    // nginx starts after other services, so only a start finds the mistake on a spare node, and only a cleanup ends that failure.
    afterwards: ({ run, node }, since) =>
      run(
        node,
        `! systole events --since ${since} | grep -q 'cannot start nginx: .*nginx.conf test failed' || systole cleanup nginx --node ${node.name}`,
      ),
  },
  "a mistake in systole.yaml": {
    touches: ["file"],
    cause: ({ run, node, dice }) =>
      run(node, mistaken(YAML_FILE, `systole ${dice.one(["apply", "reload", "restart-daemon"])}`)),
  },
  "a wrong monitor": {
    touches: ["file", "placement"],
    async cause({ run, node }) {
      const nginx = { monitor: { http: "http://127.0.0.1:81/" } };
      await node.must(`cp ${YAML_FILE} good.yaml`);
      await edit(node, (file) => ({ ...file, resources: { ...file.resources, nginx } }));
      await run(node, `systole apply || cp good.yaml ${YAML_FILE}; sleep 12`);
    },
  },
  "a new resource that does not work": {
    touches: ["file"],
    async cause({ run, node, dice }) {
      const [at, flaw] = [1 + dice.number(4), dice.one(["start", "dies"])];
      await edit(node, (file) => {
        file.groups["web"]?.resources.splice(at, 0, "flawed");
        const flawed = { agent: "ocf:test:cache", parameters: { flaw } };
        return { ...file, resources: { ...file.resources, flawed } };
      });
      await run(node, `systole apply --timeout 200 # at position ${at}, flaw ${flaw}`);
      await edit(node, (file) => {
        delete file.resources["flawed"];
        for (const group of Object.values(file.groups))
          group.resources = group.resources.filter((name) => name !== "flawed");
        return file;
      });
      await run(node, "systole apply --timeout 200");
    },
  },
};

function away(unit: string, seconds: number): string {
  return `systemctl stop ${unit}; sleep ${seconds}; systemctl start ${unit}`;
}

function mistaken(path: string, meanwhile: string): string {
  return `echo 'oops: [' >> ${path}; ${meanwhile} || true; sed -i '/^oops/d' ${path}`;
}
