// What operators do in a life, each with what its exit code 0 promises.
import type { Random } from "@systole/sim";
import type { Outcome, SimulatedMachine } from "../machine/machine.js";
import { joinLine, type SimulatedDaemons, YAML, AGREED } from "../simulated-daemons.js";

export interface Stage {
  readonly cluster: SimulatedDaemons;
  readonly random: Random;
  readonly members: readonly SimulatedMachine[];
  /** The machine of the operator, and another member. */
  readonly at: SimulatedMachine;
  readonly other: SimulatedMachine;
  /** Differs for each order of a life. */
  readonly serial: number;
}

export interface Order {
  /** Is called again if it has failed, as its message advises. */
  give(): Promise<Outcome>;
  /** What must hold when the command has succeeded, and goes on to hold, even if a machine fails. */
  readonly lasting?: () => boolean;
  /** What must hold then if nothing else has happened meanwhile. */
  readonly undisturbed?: () => boolean;
  /** A member that is none afterwards. */
  readonly leaver?: SimulatedMachine;
  /** The command that takes it back, so that the next order finds a whole cluster. */
  readonly undo?: string;
}

const SITE = "/etc/nginx/site.conf";
/** While an operator has edits in systole.yaml, the configuration in use is beside it. */
const has = (machine: SimulatedMachine, text: string, path = YAML): boolean =>
  (machine.read(`${path}.agreed`)?.split("\n#systole-revision")[0] ?? machine.read(path))?.includes(text) ===
  true;
const keyOf = (node: string, on: SimulatedMachine): string | undefined =>
  on.read(`/etc/ha.d/keys/${node}.pub`);

function applied({ at, members }: Stage, text: string, change: (yaml: string) => string): Order {
  return {
    async give() {
      if (!at.read(YAML)?.includes(text)) at.edit(YAML, change);
      const outcome = await at.systole("apply");
      // As the refusal advises, the next attempt begins with the cluster's version.
      if (outcome.out.includes("since this file was written"))
        at.write(YAML, at.read(AGREED)?.split("\n#systole-revision")[0] ?? "");
      return outcome;
    },
    lasting: () => members.every((one) => has(one, text)),
  };
}

function newDeadtime(stage: Stage, change = (yaml: string): string => yaml): Order {
  const text = `deadtime: ${5000 + 100 * stage.serial}ms`;
  return applied(
    stage,
    text,
    (yaml) => `${change(yaml).replace(/^timings:.*\n(?: .*\n)*/m, "")}timings: { ${text} }\n`,
  );
}

const withExtra = ({ serial }: Stage, yaml: string): string =>
  yaml.replace(/^groups:\n/m, `$&  extra${serial}: { resources: [192.0.2.${100 + serial}/24] }\n`);

function removed({ members }: Stage, leaver: SimulatedMachine, give: Order["give"]): Order | undefined {
  const lasting = (): boolean =>
    members.every(
      (one) => one === leaver || (!has(one, ` ${leaver.name}:`) && keyOf(leaver.name, one) === undefined),
    );
  return members.length > 2 ? { give, leaver, lasting } : undefined;
}

function rotated({ at, members }: Stage, nodes: readonly SimulatedMachine[], line: string): Order {
  const before = nodes.map((node) => keyOf(node.name, node));
  return {
    give: () => at.systole(line),
    lasting: () =>
      nodes.every(({ name }, index) => members.every((one) => keyOf(name, one) !== before[index])),
  };
}

/** By subject: two operators at once work on different ones. An order that makes no sense now is undefined. */
export const ORDERS: Readonly<Record<`${string}/${string}`, (stage: Stage) => Order | undefined>> = {
  "place/move": ({ cluster, at, other }) => ({
    give: () => at.systole(`move web ${other.name} --yes`),
    undisturbed: () => cluster.servers().join() === other.name,
    undo: "clear web",
  }),
  "place/standby": ({ cluster, at, other }) => ({
    give: () => at.systole(`node standby ${other.name} --yes`),
    lasting: () => !cluster.servers().includes(other.name),
    undo: `node online ${other.name}`,
  }),
  "place/restart": ({ cluster, at }) => {
    const server = cluster.machine(cluster.servers()[0] ?? at.name);
    const before = server.process("nginx");
    return {
      give: () => at.systole("restart nginx"),
      undisturbed: () => ![before, undefined].includes(server.process("nginx")),
    };
  },
  "place/update": ({ cluster, at, members, serial, random }) => {
    const [mark, reboot] = [`/root/upgraded-${serial}`, random.chance(0.2) ? "always" : "never"];
    for (const one of cluster.machines)
      one.programs.set("upgrade", () => (one.disk.isFull ? 1 : (one.write(mark, "done"), 0)));
    let isBegun = false;
    return {
      async give() {
        if (isBegun) await at.systole("update --follow");
        if (isBegun) await at.systole("update --continue");
        const isDone = members.every((one) => has(one, "done", mark));
        isBegun = true;
        return at.systole(isDone ? "update --follow" : `update --wait 2m --reboot ${reboot} -- upgrade`);
      },
      lasting: () => members.every((one) => has(one, "done", mark)),
    };
  },
  "daemon/restart": ({ at }) => {
    const before = at.daemon;
    return {
      give: () => at.systole("restart-daemon"),
      undisturbed: () => ![before, undefined].includes(at.daemon),
    };
  },
  "groups/add": ({ cluster, at, members, serial }) => {
    const address = `192.0.2.${100 + serial}`;
    return {
      give: () => at.systole(`add --yes --group extra${serial} --address ${address}`),
      lasting: () => members.every((one) => has(one, address)),
      undisturbed: () => cluster.lan.holders(address).length === 1,
    };
  },
  "groups/remove": ({ cluster, at, members }) => {
    const [group, serial] = /extra(\d+)/.exec(at.read(YAML) ?? "") ?? [];
    if (group === undefined) return undefined;
    return {
      give: () => at.systole(`remove --yes ${group}`),
      lasting: () => !members.some((one) => has(one, `${group}:`)),
      undisturbed: () => cluster.lan.holders(`192.0.2.${100 + Number(serial)}`).length === 0,
    };
  },
  "file/group": (stage) => applied(stage, `extra${stage.serial}:`, (yaml) => withExtra(stage, yaml)),
  "file/deadtime": (stage) =>
    newDeadtime(stage, (yaml) =>
      stage.serial % 2 === 0 && !yaml.includes(`extra${stage.serial}:`) ? withExtra(stage, yaml) : yaml,
    ),
  "file/order-of-nodes": (stage) =>
    newDeadtime(stage, (yaml) =>
      yaml.replace(/^( {2}\w+: \{ address.*\n)( {2}\w+: \{ address.*\n)(?! )/m, "$2$1"),
    ),
  "file/page": ({ at, members }) => ({
    give: () => at.systole("web enable --actions --yes"),
    undisturbed: () => members.every((one) => one.process("systole-web") !== undefined),
    lasting: () => members.every((one) => has(one, "\nweb:")),
  }),
  "site/sync": ({ cluster, at, members, serial }) => {
    const [server, text] = [
      members.find(({ name }) => cluster.servers().includes(name)) ?? at,
      `version ${serial};`,
    ];
    return {
      give: () => (
        server.write(SITE, text),
        server.process("nginx")?.signal("SIGHUP"),
        at.systole(`sync web --from ${server.name}`)
      ),
      lasting: () => members.every((one) => one.read(SITE) === text),
    };
  },
  "keys/rotate": (stage) => rotated(stage, [stage.at], "keys rotate"),
  "keys/rotate-all": (stage) => rotated(stage, stage.members, "keys rotate --all"),
  "members/join": ({ cluster, at, members }) => {
    const name = ["alpha", "bravo", "charlie", "delta"].find(
      (one) => !members.some((member) => member.name === one),
    );
    if (name === undefined) return undefined;
    const guest = cluster.machine(name);
    return {
      async give() {
        const invited = await at.systole("invite");
        return invited.code === 0 ? guest.systole(joinLine(invited.out)) : invited;
      },
      lasting: () =>
        [...members, guest].every((one) => has(one, ` ${name}:`) && keyOf(name, one) !== undefined),
    };
  },
  "members/leave": (stage) =>
    removed(stage, stage.other, async () => {
      const outcome = await stage.other.systole("leave --yes");
      if (outcome.err.includes("`systemctl start systole`")) await stage.other.run("systemctl start systole");
      return outcome;
    }),
  "members/delete": (stage) =>
    removed(stage, stage.other, () => stage.at.systole(`node delete ${stage.other.name} --yes`)),
};
