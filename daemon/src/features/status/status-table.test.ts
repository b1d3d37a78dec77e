import { EMPTY_RECORD } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { statusDocument } from "../../node/status/status-document.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { placedStatus, sampleStatus } from "../../testkit/sample-status.js";
import { formatStatus } from "./status.js";

const plain = recordingTerminal(false).out;
const coloured = recordingTerminal(true).out;
const ESC = "\u001b";

describe("formatStatus", () => {
  it("shows the nodes and the groups as tables", () => {
    expect(`\n${formatStatus(statusDocument(sampleStatus()), plain)}`).toBe(`
OK: 10.10.180.220/24/eth0:0 is served. The cluster is stable.

  NODE                   STATE     WHY           PROTOCOL  LINKS
* master                 online    started       systole   eth0 up
  cluster1               online    started       heartbeat eth0 up
  10.10.180.1            reachable started       -         eth0 up

  GROUP                              STATE    WHERE
  10.10.180.220/24/eth0:0            started  on master
    10.10.180.220/24/eth0:0          started  ipaddr
    nginx                            started  nginx
    master is its home and is active

  2 packets were refused. \`systole status --json\` has the reasons.
`);
  });

  it("begins with an outage and advice, as shown in docs/guides/troubleshooting.md", async () => {
    const sample = JSON.parse(
      JSON.stringify(sampleStatus()).replaceAll("master", "alpha").replaceAll("cluster1", "bravo"),
    ) as ReturnType<typeof sampleStatus>;
    const groups = sample.policy.groups.map((group) => ({
      ...group,
      key: "web",
      owner: undefined,
      state: "failed" as const,
      why: "it failed on bravo, and no node can take it, because nginx failed to start (port 80 is taken)",
    }));
    const unserved = new Map(groups.map(({ key }) => [key, 240_000]));
    const quorums = [
      { name: "witness", answers: false, reason: "https://witness.example/: connection refused" },
    ];
    const status = { ...sample, policy: { ...sample.policy, groups }, unserved, quorums };
    const text = formatStatus(statusDocument(status), plain);
    await expect(text.slice(0, text.indexOf("\n\n") + 1)).toMatchFileSnapshot(
      "../../../golden/status/outage.txt",
    );
  });

  it("shows a node that must be fenced, and when the next attempt begins", () => {
    const sample = sampleStatus();
    const one = {
      node: "cluster1",
      why: "cluster1 is offline, and may still run its groups",
      phase: "retrying",
      waitsFor: "attempt 3 begins in 8 s",
      failures: 2,
    } as const;
    const text = formatStatus(
      statusDocument({ ...sample, policy: { ...sample.policy, fencing: [one] } }),
      plain,
    );
    expect(text.replaceAll(/\s+/g, " ")).toContain(
      "! cluster1 must be fenced, because cluster1 is offline, and may still run its groups. At present attempt 3 begins in 8 s. → If you are sure that its machine is off, run `systole fence confirm cluster1`.",
    );
  });

  it("shows a node's weight and site if an operator has set them", () => {
    const sample = sampleStatus();
    const nodes = sample.nodes.map((node, index) =>
      index === 1 ? { ...node, weight: 50, site: "berlin" } : node,
    );
    const text = formatStatus(statusDocument({ ...sample, nodes }), plain);
    expect(text).toContain(
      "  cluster1               online    started       heartbeat eth0 up\n    weight 50, site berlin\n  10.10.180.1",
    );
  });

  it("shows that the cluster is in transition, and the node and the home node of each group", () => {
    const status = statusDocument(sampleStatus({ stable: false, owner: "cluster1" }));
    const text = formatStatus(status, plain);
    expect(text).toContain("\n  In transition: ");
    expect(text).toContain("on cluster1 (home master)\n");
    expect(formatStatus(statusDocument(sampleStatus({ owner: undefined })), plain)).toContain(
      "on no node (home master)",
    );
  });

  it("fits into the terminal with names of any length", () => {
    const sample = statusDocument(sampleStatus());
    const long = "x".repeat(120);
    const links = Array.from({ length: 9 }, (_, index) => ({ name: `eth${index}`, state: "up" as const }));
    const status: StatusDocument = {
      ...sample,
      node: long,
      why: "because ".repeat(40),
      nodes: sample.nodes.map((node) => ({ ...node, name: long, reason: long, links })),
      groups: sample.groups.map((group) => ({
        ...group,
        key: long,
        owner: long,
        why: "because ".repeat(40),
        resources: [{ name: long, agent: long, state: "failed" as const, reason: "it said no ".repeat(20) }],
      })),
    };
    const widthsOn = (columns: number) =>
      formatStatus(status, recordingTerminal(false, columns).out)
        .split("\n")
        .map((line) => line.length);
    for (const columns of [40, 80, 132]) {
      expect(Math.max(...widthsOn(columns))).toBeLessThanOrEqual(columns);
      expect(Math.max(...widthsOn(columns))).toBeGreaterThan(columns - 20);
    }
  });

  it("shortens names only if the terminal is too narrow for them", () => {
    const sample = statusDocument(sampleStatus());
    const long = "a-group-with-a-name".repeat(4);
    const status = { ...sample, groups: sample.groups.map((group) => ({ ...group, key: long })) };
    const textFor = (columns?: number) => formatStatus(status, recordingTerminal(false, columns).out);
    expect(textFor(80)).toContain("…");
    for (const text of [textFor(120), textFor()]) {
      expect(text).toContain(long);
      expect(text).not.toContain("…");
    }
  });

  it("has colours only if the terminal supports them", () => {
    const status = statusDocument(sampleStatus());
    expect(formatStatus(status, plain)).not.toContain(ESC);
    const text = formatStatus(status, coloured);
    expect(text).toContain(ESC);
    // eslint-disable-next-line no-control-regex -- colours are control characters
    expect(text.replaceAll(/\u001b\[\d+m/g, "")).toBe(formatStatus(status, plain));
  });

  it("removes control characters from the texts of peers", () => {
    const sample = statusDocument(sampleStatus());
    const status = { ...sample, why: `${ESC}[2Jgone\nforged line` };
    expect(formatStatus(status, plain)).not.toContain(ESC);
    expect(formatStatus(status, plain)).not.toContain("\nforged");
  });

  it("shows the isolation rule, the answer of each quorum, and the health of this node", () => {
    const sample = sampleStatus();
    const isolation = {
      policy: "release",
      rule: "released",
      serves: false,
      why: "no other node is heard",
      quorum: [{ name: "ping", answer: { kind: "unreachable", reason: "1 of 2 answer" } }],
    } as const;
    const carriers = [{ interface: "eth0", state: "lost" }] as const;
    const health = { lateMs: 340, lateTimes: 2, cpuPressure: 0.5, stealShare: 0.01, carriers, cutOff: true };
    const text = formatStatus(
      statusDocument({ ...sample, policy: { ...sample.policy, isolation }, health }),
      plain,
    );
    expect(text).toMatch(/^DEGRADED: /);
    expect(text.replaceAll(/\s+/g, " ")).toContain(
      "! master is cut off from its peers. It has no link on eth0.",
    );
    expect(text).toContain(`
  no other node is heard; quorum: ping unreachable (1 of 2 answer)
  this node was late by up to 340 ms in the last five minutes, waits for a CPU
  50 % of the time
`);
  });

  it("shows a quorum as unreachable if it no longer answers, even if it had granted", () => {
    const sample = sampleStatus();
    const quorum = [{ name: "witness", answer: { kind: "granted" } }] as const;
    const isolation = { policy: "release", rule: "granted", serves: true, why: "alone", quorum } as const;
    const text = (answers: boolean) =>
      formatStatus(
        statusDocument({
          ...sample,
          policy: { ...sample.policy, isolation },
          quorums: [{ name: "witness", answers }],
        }),
        plain,
      );
    expect(text(true)).toContain("quorum: witness granted");
    expect(text(false)).toContain("quorum: witness unreachable");
  });

  it("warns if the address guard does not run, and does not mention it while it runs", () => {
    const addressGuard = { state: "watching", afterMs: 700, pid: 4711, restarts: 6 } as const;
    const watched = statusDocument({ ...sampleStatus(), addressGuard });
    expect(watched.addressGuard).toEqual(addressGuard);
    expect(formatStatus(watched, plain)).toBe(formatStatus(statusDocument(sampleStatus()), plain));
    const down = { state: "down", afterMs: 700, restarts: 6 } as const;
    expect(formatStatus(statusDocument({ ...sampleStatus(), addressGuard: down }), plain)).toContain(`
  ! The guard of the VIPs does not run. If the daemon dies now, its VIPs may
    stay on this node.
    → Run \`journalctl -u systole\` to see why.
`);
  });

  it("shows a clone once, with the reason for each copy, and names the node that decides where groups run", () => {
    const text = formatStatus(statusDocument(placedStatus()), plain);
    expect(text.slice(text.indexOf("  alpha decides"), text.indexOf("\n\n  2 packets"))).toBe(
      `  alpha decides where groups run

  GROUP                              STATE    WHERE
  web                                started  on bravo
    alpha is offline; bravo was the only node that could run it
  db                                 starting on 3 of 4 nodes
    promoted on master
    master, bravo: one of its instances runs on each node that it may run on
    charlie: its start takes longer than usual
    not on delta: delta is in standby`,
    );
  });

  it("warns if no node can decide where groups run, but only with placement rules", () => {
    const { policy, ...status } = placedStatus();
    const { coordinator: _coordinator, ...undecided } = policy;
    const said = (one: typeof policy) => formatStatus(statusDocument({ ...status, policy: one }), plain);
    expect(said({ ...undecided, record: EMPTY_RECORD })).toContain(
      "\n  ! No node can decide where groups run. ",
    );
    expect(said(undecided)).not.toContain("decides");
  });

  it("says that there are no groups", () => {
    const status = { ...statusDocument(sampleStatus()), groups: [] };
    expect(formatStatus(status, plain)).toContain("none: the configuration has no group");
  });
});
