import { describe, expect, it } from "vitest";
import { replicatedStatus, type Scene } from "../../testkit/replicated-status.js";
import { checkCode } from "./alerts.js";
import { CATCH_UP_MS, shortfallOf } from "./replication.js";
import { statusDocument } from "./status-document.js";
import { StatusDocument } from "./status-schema.js";

const documentOf = (scene?: Scene): StatusDocument =>
  StatusDocument.parse(statusDocument(replicatedStatus(scene)));
const UNSAFE = { isFailoverSafe: false, why: "no standby confirms the writes of alpha" } as const;
const BANS = ["bravo", "charlie"].map(
  (node) => ({ kind: "ban", group: "db", node, role: "promoted" }) as const,
);

describe("the status of a replicated resource", () => {
  it("names its groups, and hides the reports of its copies", () => {
    expect(documentOf()).toMatchObject({
      stable: true,
      alerts: [],
      replication: [{ resource: "sql", group: "db", boundGroups: ["web"], primary: "alpha" }],
    });
    expect(replicatedStatus().policy.attributes?.reboot).toEqual({ alpha: { disk: "ssd" } });
  });

  it.each<[string, Scene, readonly string[], boolean]>([
    ["a long copy", { copies: { bravo: { state: "copying" } }, forMs: 9e6 }, ["replica-catching-up"], false],
    ["a short recovery", { copies: { bravo: { state: "recovering" } } }, ["replica-catching-up"], false],
    [
      "a long one",
      { copies: { bravo: { state: "recovering" } }, forMs: CATCH_UP_MS },
      ["replica-not-following"],
      true,
    ],
    ["a failure", { copies: { bravo: { state: "failed" } } }, ["replica-failed"], true],
    ["foreign data", { copies: { bravo: { state: "blocked" } } }, ["replica-blocked"], true],
    ["a stopped copy", { copies: { bravo: { state: "stopped" } } }, [], true],
    [
      "a full disk",
      { copies: { bravo: { state: "following", obstacle: "full" } } },
      ["replica-hindered"],
      true,
    ],
    ["a new setting", { copies: { alpha: { restartFor: "port" } } }, ["restart-needed"], true],
    ["no synchronous standby", { view: UNSAFE }, ["failover-unsafe"], true],
    ["two nodes without a witness", { view: { ...UNSAFE, hasAutomaticFailover: false } }, [], true],
    ["banned standbys", { record: { wishes: BANS } }, ["no-spare"], true],
    [
      "maintenance",
      { copies: { bravo: { state: "waiting" } }, record: { maintenance: ["db"] } },
      ["maintenance"],
      true,
    ],
  ])("reports %s", (_, scene, names, isStable) => {
    const { alerts = [], stable } = documentOf(scene);
    expect([alerts.map(({ name }) => name), stable]).toEqual([names, isStable]);
  });

  it("has one outage without a primary, whatever placement believes", () => {
    const why = "only bravo may have the latest writes";
    const status = documentOf({ hasPrimary: false, view: { why }, copies: { alpha: { state: "waiting" } } });
    expect(status.alerts).toMatchObject([
      {
        name: "no-primary",
        about: ["db", "web"],
        text: `db has no primary, so web is down too. Reason: ${why}.`,
      },
    ]);
    expect(checkCode(status)).toBe(7);
    expect(status.groups.filter(({ role }) => role !== undefined)).toEqual([]);
    expect(status.groups.at(-1)?.why).toBe(`db has no primary, because ${why}`);
  });
});

describe("shortfallOf", () => {
  const STOPPED: Scene = { copies: { bravo: { state: "stopped" } } };

  it.each<[Scene, Scene, string | undefined]>([
    [{}, {}, undefined],
    [STOPPED, STOPPED, undefined],
    [{}, STOPPED, "the replica of db on bravo is stopped"],
    [
      {},
      { copies: { bravo: { state: "following", lagBytes: 2 ** 30 } } },
      "the replica of db on bravo follows, but is 1 GiB behind",
    ],
    [{}, { view: UNSAFE }, `a failover of db is not safe yet, because ${UNSAFE.why}`],
    [{}, { view: { ...UNSAFE, hasAutomaticFailover: false } }, undefined],
    [{ view: UNSAFE }, { view: UNSAFE }, undefined],
  ])("compares %j with %j", (before, now, expected) => {
    expect(shortfallOf(replicatedStatus(before).replication ?? [], replicatedStatus(now))).toBe(expected);
  });
});

it("a failover is not safe while no standby can serve the address", () => {
  const seen = (...obstructed: string[]) => documentOf({ obstructed }).replication?.[0];
  expect(seen("bravo")).toMatchObject({ isFailoverSafe: true });
  expect(seen("bravo", "charlie")).toMatchObject({
    isFailoverSafe: false,
    why: "web could not follow, because bravo cannot serve it (no link)",
  });
});
