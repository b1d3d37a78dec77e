// The contract of membership protocols: nodes find each other, detect failed nodes and links, and deliver messages.
import { type Membership, textField } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectEqual, expectThat } from "./expectations.js";
import { MembershipCluster, note, SETTLE_MS, TIMINGS } from "./membership-cluster.js";
import { expectVersionedJson, seeded } from "./plain-data.js";

export interface MembershipSubject {
  readonly membership: Membership;
}

/** All cases apply to every membership protocol. */
export function membershipOffers(): readonly string[] {
  return [];
}

/** Starts the nodes, by default two, and waits until all of them are active in each other's view. */
function startCluster(membership: Membership, names?: readonly string[]): MembershipCluster {
  const cluster = new MembershipCluster(membership, names);
  cluster.run(SETTLE_MS);
  for (const of of cluster.nodes.keys())
    for (const about of cluster.nodes.keys())
      expectEqual(cluster.state(of, about), "active", `state of ${about} as ${of} sees it`);
  return cluster;
}

function send(cluster: MembershipCluster, from: string, text: string, to?: string): void {
  const address = to === undefined ? {} : { to };
  cluster.step(from, { kind: "message.send", message: note(text), ...address });
}

export const membershipContract: readonly ContractCase<MembershipSubject>[] = [
  {
    id: "same-in-same-out",
    name: "returns the same outputs for the same inputs",
    async run({ membership }) {
      const transcript = () => {
        const cluster = new MembershipCluster(membership);
        cluster.run(SETTLE_MS);
        cluster.kill("cluster1");
        cluster.run(SETTLE_MS);
        return JSON.stringify(cluster.nodes.get("master")?.outputs);
      };
      expectThat(transcript() === transcript(), "two runs with the same inputs gave different outputs");
    },
  },
  {
    id: "finds-the-others",
    name: "finds the configured nodes",
    run: async ({ membership }) => void startCluster(membership, ["master", "cluster1", "cluster2"]),
  },
  {
    id: "lists-in-order",
    name: "lists itself first, then its peers in the configured order, then ping nodes",
    async run({ membership }) {
      const cluster = new MembershipCluster(membership, ["master", "cluster1", "cluster2"]);
      cluster.start("cluster1", { pingNodes: [{ name: "gateway", group: false }] });
      const names = cluster.view("cluster1").map(({ name }) => name);
      expectEqual(names, ["cluster1", "master", "cluster2", "gateway"], "names in the view");
      expectEqual(cluster.view("cluster1").at(-1)?.kind, "ping", "kind of the ping node");
    },
  },
  {
    id: "rests",
    name: "reports no changes while nothing changes",
    async run({ membership }) {
      const cluster = startCluster(membership);
      const sinceMs = cluster.nowMs;
      cluster.run(60_000);
      for (const kind of ["node.changed", "link.changed"] as const)
        expectEqual(cluster.outputs("master", kind, sinceMs).length, 0, `${kind} within a quiet minute`);
    },
  },
  {
    id: "keeps-the-pulse",
    name: "sends a message of type status in each keepalive, also without a living peer, because addresses and the watchdog depend on it",
    async run({ membership }) {
      for (const peers of [[], ["cluster1"], ["cluster1", "cluster2"]]) {
        const cluster = startCluster(membership, ["master", ...peers]);
        const sinceMs = cluster.nowMs;
        for (const peer of peers) cluster.kill(peer);
        cluster.run(SETTLE_MS);
        const times = cluster
          .outputs("master", "message.send", sinceMs)
          .flatMap(({ atMs, output }) => (textField(output.message, "t") === "status" ? [atMs] : []));
        const pauses = [...times, cluster.nowMs].map((atMs, index) => atMs - (times[index - 1] ?? sinceMs));
        expectThat(
          Math.max(...pauses) <= TIMINGS.keepaliveMs,
          `with ${peers.length} peers, no status message was sent for ${Math.max(...pauses)} ms`,
        );
      }
    },
  },
  {
    id: "notices-death",
    name: "reports an unreachable node as dead after deadMs, not earlier and not much later",
    async run({ membership }) {
      const cluster = startCluster(membership);
      const sinceMs = cluster.nowMs;
      cluster.kill("cluster1");
      cluster.run(SETTLE_MS);
      const death = cluster
        .outputs("master", "node.changed", sinceMs)
        .find(({ output }) => output.node === "cluster1" && output.to === "dead");
      expectThat(death !== undefined, "the silent node was not reported as dead");
      const afterMs = death.atMs - sinceMs;
      const { deadMs, keepaliveMs } = TIMINGS;
      expectThat(
        afterMs >= deadMs - 2 * keepaliveMs,
        `the silent node was reported as dead after ${afterMs} ms, before deadMs (${deadMs})`,
      );
      expectThat(
        afterMs <= deadMs + 2 * keepaliveMs,
        `the silent node was reported as dead after ${afterMs} ms, long after deadMs (${deadMs})`,
      );
      expectEqual(cluster.state("master", "cluster1"), "dead", "state in the view");
      expectThat(death.output.reason !== "", "the change has no reason");
    },
  },
  {
    id: "notices-dead-link",
    name: "reports a failed link as dead, and the node behind it as active while another link works",
    async run({ membership }) {
      const cluster = startCluster(membership);
      const sinceMs = cluster.nowMs;
      cluster.fate = (_from, _to, link) => (link === "eth1" ? "drop" : "deliver");
      cluster.run(SETTLE_MS);
      const links = cluster
        .outputs("master", "link.changed", sinceMs)
        .map(({ output: { node, link, to } }) => `${node} ${link} ${to}`);
      expectEqual(links, ["cluster1 eth1 dead"], "changes of links");
      expectEqual(cluster.state("master", "cluster1"), "active", "state of the node behind the link");
    },
  },
  {
    id: "takes-back",
    name: "accepts a node again after a restart and after a partition",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.kill("cluster1");
      cluster.run(SETTLE_MS);
      cluster.start("cluster1", { generation: 2 });
      cluster.run(SETTLE_MS);
      expectEqual(cluster.state("master", "cluster1"), "active", "state after the restart");
      cluster.fate = () => "drop";
      cluster.run(SETTLE_MS);
      expectEqual(cluster.state("master", "cluster1"), "dead", "state during the partition");
      cluster.fate = () => "deliver";
      cluster.run(SETTLE_MS);
      for (const [of, about] of [
        ["master", "cluster1"],
        ["cluster1", "master"],
      ] as const)
        expectEqual(cluster.state(of, about), "active", `state of ${about} after the partition`);
    },
  },
  {
    id: "leaves",
    name: "sends nothing after it has left, and is reported as dead at least as soon as a failed node",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.step("cluster1", { kind: "leave" });
      const leftMs = cluster.nowMs + 1;
      cluster.run(TIMINGS.deadMs + 2 * TIMINGS.keepaliveMs);
      expectEqual(cluster.state("master", "cluster1"), "dead", "state of the node that left");
      cluster.run(SETTLE_MS);
      send(cluster, "cluster1", "sent after leaving");
      expectEqual(cluster.outputs("cluster1", "message.send", leftMs).length, 0, "messages after leaving");
      expectEqual(
        cluster.nodes.get("cluster1")?.machine.deadline() === Infinity,
        true,
        "whether the deadline is Infinity after leaving",
      );
    },
  },
  {
    id: "delivers-once",
    name: "delivers each message once to each peer and never to its sender, even if both links repeat messages",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.fate = () => "repeat";
      const texts = Array.from({ length: 10 }, (_, index) => `note ${index}`);
      for (const text of texts) {
        send(cluster, "master", text);
        cluster.run(50);
      }
      cluster.run(SETTLE_MS);
      expectEqual(cluster.deliveredTexts("cluster1").toSorted(), texts, "messages delivered to the peer");
      expectEqual(cluster.deliveredTexts("master"), [], "messages delivered to their sender");
      const senders = cluster.outputs("cluster1", "message.delivered").map(({ output: { from } }) => from);
      expectThat(
        senders.every((from) => from === "master"),
        "a message was delivered with the name of another sender",
      );
    },
  },
  {
    id: "delivers-despite-loss",
    name: "delivers each message although the network loses a third of them",
    async run({ membership }) {
      const cluster = startCluster(membership);
      const random = seeded(7);
      cluster.fate = (_from, _to, link) => (link === "eth1" || random() < 1 / 3 ? "drop" : "deliver");
      const texts = Array.from({ length: 20 }, (_, index) => `note ${String(index).padStart(2, "0")}`);
      for (const text of texts) {
        send(cluster, "master", text);
        cluster.run(100);
      }
      cluster.run(20_000);
      expectEqual(cluster.deliveredTexts("cluster1").toSorted(), texts, "messages delivered to the peer");
    },
  },
  {
    id: "delivers-to-whom",
    name: "delivers a message for one node to that node only",
    async run({ membership }) {
      const cluster = startCluster(membership, ["master", "cluster1", "cluster2"]);
      send(cluster, "master", "for cluster2", "cluster2");
      cluster.run(SETTLE_MS);
      expectEqual(
        cluster.deliveredTexts("cluster2"),
        ["for cluster2"],
        "messages delivered to the addressed node",
      );
      expectEqual(cluster.deliveredTexts("cluster1"), [], "messages delivered to the other node");
    },
  },
  {
    id: "publishes",
    name: "sends published fields to its peers at once, and again with each status message",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.step("master", { kind: "publish", fields: { contract: "published" } });
      const countReceived = () =>
        cluster
          .outputs("cluster1", "status.heard")
          .filter(({ output }) =>
            output.message.fields.some(
              ({ name, ...field }) => name === "contract" && "value" in field && field.value === "published",
            ),
          ).length;
      cluster.run(TIMINGS.keepaliveMs / 2);
      expectThat(countReceived() >= 1, "the published field was not sent at once");
      cluster.run(10 * TIMINGS.keepaliveMs);
      expectThat(
        countReceived() >= 5,
        `the published field was received ${countReceived()} times in ten keepalives, expected at least 5`,
      );
    },
  },
  {
    id: "keeps-strangers-out",
    name: "ignores nodes that are not configured",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.start("stranger");
      cluster.run(SETTLE_MS);
      send(cluster, "stranger", "let me in");
      cluster.run(SETTLE_MS);
      const names = cluster.view("master").map(({ name }) => name);
      expectEqual(names, ["master", "cluster1"], "names in the view");
      expectEqual(
        cluster.deliveredTexts("master"),
        [],
        "messages delivered from a node that is not configured",
      );
    },
  },
  {
    id: "refuses-what-does-not-fit",
    name: "does not send a message that is too long for a medium, and continues with the next one",
    async run({ membership }) {
      const cluster = startCluster(membership);
      const isLong = ({ fields }: ReturnType<typeof note>) =>
        fields.some(({ name, ...field }) => name === "text" && "value" in field && field.value === "long");
      cluster.start("master", { generation: 2, fits: (message) => !isLong(message) });
      cluster.run(SETTLE_MS);
      send(cluster, "master", "long");
      send(cluster, "master", "short");
      cluster.run(SETTLE_MS);
      expectEqual(cluster.deliveredTexts("cluster1"), ["short"], "messages delivered to the peer");
    },
  },
  {
    id: "answers-edits",
    name: "answers every request to change the list of nodes, with a reason",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.step("master", {
        kind: "nodes.edit",
        id: 4711,
        request: { kind: "delete", nodes: ["nobody"] },
      });
      cluster.run(SETTLE_MS);
      const [answer, ...others] = cluster.outputs("master", "nodes.edited").map(({ output }) => output);
      expectEqual([answer?.id, answer?.ok, others.length], [4711, false, 0], "answers");
      expectThat(answer !== undefined && answer.reason !== "", "the answer has no reason");
    },
  },
  {
    id: "survives-garbage",
    name: "survives invalid messages and an invalid saved state",
    async run({ membership }) {
      const cluster = startCluster(membership);
      const invalid = [
        { fields: [] },
        note(""),
        ...["status", "\0", "__proto__"].map((t) => ({
          fields: [{ name: "t", type: "string", value: t } as const],
        })),
      ];
      for (const message of invalid)
        cluster.step("master", { kind: "message.received", link: "eth0", message });
      cluster.step("master", { kind: "message.received", link: "no-such-link", message: note("x") });
      for (const restored of [null, 7, "x", [], {}, { version: 99 }, { nodes: "all" }])
        cluster.start("cluster1", { generation: 2, restored });
      cluster.run(SETTLE_MS);
      expectEqual(cluster.state("master", "cluster1"), "active", "state of the other node afterwards");
    },
  },
  {
    id: "snapshot-is-json",
    name: "returns a snapshot that is JSON with a version",
    async run({ membership }) {
      const cluster = startCluster(membership);
      cluster.kill("cluster1");
      cluster.run(SETTLE_MS);
      expectVersionedJson(cluster.nodes.get("master")?.machine.snapshot(), "the snapshot");
    },
  },
];
