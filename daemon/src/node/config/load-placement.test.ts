// Tests how placement rules in systole.yaml become rules of the model, and which of them are refused.
import { describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { makeWholeDirectory, seedMachine } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";
import type { LoadedConfig } from "./read-config.js";

const HEAD = `nodes:
  alpha: { address: 192.0.2.1, site: north }
  bravo: { address: 192.0.2.2 }
  Charlie: { address: 192.0.2.3 }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
`;
const PLAIN = HEAD.replace(", site: north", "");

function load(rest: string, head = PLAIN): LoadedConfig {
  const made = makeWholeDirectory(`${head}${rest}`);
  const facts = seedMachine({
    hostname: () => "alpha",
    interfaceExists: () => true,
    namesIn: () => ["queue.service"],
  });
  return loadConfig(machine, { haDirectory: made.path, facts });
}

const problemsOf = ({ problems }: LoadedConfig): readonly string[] =>
  problems.map(({ line, column, code, message }) => `${line}:${column} ${code}: ${message}`);

describe("placement rules", () => {
  it("become rules of the model, and every resource is part of a group", () => {
    const { model, problems } = load(
      `groups:
  web: { resources: [192.0.2.9/24/eth0, nginx], prefer: [Charlie, alpha], failback: after 5m }
  db: { resources: [store], never: [Charlie], promotable: {} }
resources:
  store: { agent: acme, migration-threshold: 2, monitor: { every: 5s } }
  exporter: { agent: acme }
constraints:
  - { start: web, after: db, role: promoted }
  - { apart: [web, exporter], by: site }
`,
      HEAD,
    );
    expect(problems).toEqual([]);
    expect(model?.providers.policy).toBe("placement");
    expect(model?.groups.map(({ key, home }) => `${key} ${home}`)).toEqual([
      "web charlie",
      "db alpha",
      "exporter alpha",
    ]);
    expect(model?.placement).toEqual({
      nodes: [
        { name: "alpha", weight: 1, site: "north", attributes: {} },
        { name: "bravo", weight: 1, attributes: {} },
        { name: "charlie", weight: 1, attributes: {} },
      ],
      groups: [
        {
          name: "web",
          resources: [{ name: "192.0.2.9/24/eth0" }, { name: "nginx" }],
          prefer: ["charlie", "alpha"],
          failback: { afterMs: 300_000 },
        },
        {
          name: "db",
          resources: [{ name: "store", rules: { migrationThreshold: 2 } }],
          never: ["charlie"],
          failback: "manual",
          promotable: { promoted: 1 },
        },
        { name: "exporter", resources: [{ name: "exporter" }], failback: "manual" },
      ],
      constraints: [
        { kind: "start-after", start: "web", after: "db", role: "promoted" },
        { kind: "apart", names: ["web", "exporter"], by: "site" },
      ],
      noQuorum: "ignore",
    });
  });

  it("tell the agent of a promotable resource the numbers of its copies", () => {
    const { model } = load(
      "groups: { db: { resources: [store], promotable: {} }, few: { resources: [queue], clone: { max: 2 }, promotable: { promoted: 2 } } }\nresources: { store: { agent: acme }, queue: { agent: acme }, alone: { agent: acme } }\n",
    );
    expect(model?.resources.map(({ name, promotable }) => [name, promotable])).toEqual([
      ["store", { copies: 3, promoted: 1 }],
      ["queue", { copies: 2, promoted: 2 }],
      ["alone", undefined],
    ]);
  });

  it("give each copy of a group on one node its own resources", () => {
    const { model } = load(
      "groups: { work: { resources: [worker], clone: { per-node: 2 } } }\nresources: { worker: { agent: acme, parameters: { depth: 3 } } }\n",
    );
    const parameters = { depth: "3" };
    expect(model?.resources).toEqual([
      { name: "worker", args: [], parameters, clone: { copies: 6, perNode: 2, instance: 0 } },
      { name: "worker.2", args: [], parameters, clone: { copies: 6, perNode: 2, instance: 1 } },
    ]);
    expect(model?.groups[0]?.resources.map(({ name }) => name)).toEqual(["worker"]);
  });
});

const WEB = "groups: { web: { resources: [nginx]";

describe("the policy of the model", () => {
  it.each<readonly [string, string]>([
    ["an order of three nodes", `${WEB}, prefer: [bravo, alpha] } }`],
    ["a score", `${WEB}, prefer: { alpha: 5 } } }`],
    ["never", `${WEB}, never: [alpha] } }`],
    ["a clone", `${WEB}, clone: {} } }`],
    ["groups with different failback", `${WEB}, failback: auto }, q: { resources: [systemd:queue] } }`],
    ["a delayed failback", `${WEB} } }\ndefaults: { failback: after 5m }`],
    ["`policy: placement`", `${WEB} } }\npolicy: placement`],
    ["`no-quorum`", `${WEB} } }\ndefaults: { no-quorum: ignore }`],
  ])("is placement for %s", (_what, rest) => {
    const loaded = load(`${rest}\n`);
    expect(problemsOf(loaded)).toEqual([]);
    expect(loaded.model?.providers.policy).toBe("placement");
    expect(loaded.model?.placement?.groups[0]?.name).toBe("web");
  });

  it("is haresources if each group only has a home node", () => {
    const { model } = load(`${WEB}, prefer: [bravo], failback: auto } }\npolicy: haresources\n`);
    expect(model?.providers.policy).toBe("haresources");
    expect(model?.placement).toBeUndefined();
    const { providers } = load(`${WEB} } }\n`).model ?? {};
    expect(providers?.policy).toBe("haresources");
  });

  it("cannot be haresources with rules that need placement; both lines are reported", () => {
    expect(problemsOf(load(`policy: haresources\n${WEB}, never: [alpha] } }\n`))).toEqual([
      "8:38 yaml.needs-placement: `groups.web.never` needs policy: placement, but line 7 sets haresources; delete one of the two",
    ]);
  });
});

it("refuses ipfail together with placement rules", () => {
  expect(problemsOf(load(`${WEB}, never: [alpha] } }\nheartbeat: { ipfail: true }\n`))[0]).toBe(
    "8:14 yaml.contradiction: ipfail needs policy: haresources, but line 7 needs placement; delete one of the two",
  );
});

describe("`isolation` and `no-quorum`", () => {
  const QUORUM = "plugins: [{ use: quorum-majority }]\nquorum: [majority]\n";
  const FENCE = "fence: [rack]\n";
  const both = (rest: string): string => {
    const { isolation, placement } = load(`${WEB}, clone: {} } }\n${rest}`).model ?? {};
    return `${isolation} ${placement?.noQuorum}`;
  };

  it.each<readonly [string, string]>([
    ["", "hold ignore"],
    [QUORUM, "release stop"],
    [`${QUORUM}isolation: hold\n`, "hold stop"],
    [`${QUORUM}${FENCE}isolation: freeze\n`, "freeze freeze"],
    [`${QUORUM}defaults: { no-quorum: stop }\n`, "release stop"],
    [`${QUORUM}${FENCE}defaults: { no-quorum: freeze }\n`, "freeze freeze"],
    ["defaults: { no-quorum: ignore }\n", "hold ignore"],
    [`${FENCE}isolation: fence\ndefaults: { no-quorum: ignore }\n`, "fence ignore"],
  ])("follow from each other: %j", (rest, expected) => {
    expect(both(rest)).toBe(expected);
  });

  it.each<readonly [string, string]>([
    [
      `${QUORUM}isolation: release\ndefaults: { no-quorum: freeze }\n`,
      "11:13 yaml.contradiction: no-quorum freeze means isolation freeze, but line 10 has release; delete one of the two",
    ],
    [
      `${QUORUM}defaults: { no-quorum: ignore }\n`,
      "10:13 yaml.contradiction: no-quorum is ignore, but line 9 sets a quorum; delete one of the two",
    ],
    [
      "defaults: { no-quorum: stop }\n",
      "8:13 yaml.no-quorum: no-quorum is stop, so a node that reaches no peer would never serve; set a `quorum`, add a ping node to `media`, or write isolation: hold",
    ],
    [
      `${QUORUM}defaults: { no-quorum: freeze }\n`,
      "10:13 yaml.no-fence-device: no-quorum is freeze, which needs a fence device; add one to `fence`, or write isolation: hold or release",
    ],
  ])("are refused if they contradict each other or the quorum: %j", (rest, first) => {
    expect(problemsOf(load(`${WEB} } }\n${rest}`))[0]).toBe(first);
  });
});

describe("a clone", () => {
  it.each<readonly [string, string, string]>([
    [
      "an address",
      "groups: { web: { resources: [192.0.2.9/24/eth0], clone: {} } }",
      "7:30 yaml.contradiction: web runs on several nodes, which would all have the virtual IP 192.0.2.9; put the VIP into another group",
    ],
    [
      "a service that can run only once on a node",
      `${WEB}, clone: { per-node: 2 } } }`,
      "7:30 yaml.contradiction: nginx can run only once on a node, but line 7 requires 2 instances; write a separate group for each instance",
    ],
    [
      "a copy whose name another resource has",
      "groups: { a: { resources: [x], clone: { per-node: 2 } }, b: { resources: [x.2] }, a@bravo: { resources: [y] } }\nresources: { x: { agent: acme }, x.2: { agent: acme }, y: { agent: acme } }",
      '7:75 yaml.duplicate: "x.2" is the name of an instance of a, in line 7; choose another name',
    ],
    [
      "more than 1000 copies in all",
      "groups: { a: { resources: [x], clone: { per-node: 100 } }, b: { resources: [y], clone: { per-node: 99 } }, c: { resources: [z], clone: { per-node: 99 } }, d: { resources: [w], clone: { per-node: 99 } } }\nresources: { w: { agent: acme }, x: { agent: acme }, y: { agent: acme }, z: { agent: acme } }",
      "7:11 yaml.invalid-value: the groups have 1191 instances on 3 nodes, 300 of them of a, and 1000 are possible; put services that run on every node into one group, or let systemd run them",
    ],
  ])("cannot have %s", (_what, rest, first) => {
    expect(problemsOf(load(`${rest}\n`))[0]).toBe(first);
  });

  it("can have an address on the loopback interface", () => {
    expect(problemsOf(load("groups: { vip: { resources: [192.0.2.9/32/lo], clone: {} } }\n"))).toEqual([]);
  });
});
