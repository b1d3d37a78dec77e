// Tests the output of `systole plan`.
import { beforeEach, describe, expect, it } from "vitest";
import type { PlanDocument } from "../../node/control/answer-schema.js";
import type { ClusterHandle } from "../../node/control/cluster-handle.js";
import { planOf } from "../../node/reconfigure/plan-document.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { makeWholeDirectory, runningIn, type HaDirectory } from "../../testkit/seed-files.js";
import { stub } from "../../testkit/stub.js";
import { planText } from "./plan-text.js";

const WEB = "10.10.180.220/24/eth0:0";
const FILE = `nodes: { master: {}, cluster1: {} }
media: [{ broadcast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
resources: { nginx: { parameters: { drain: 5s } } }
groups:
  ${WEB}: { resources: [${WEB}, nginx], prefer: [master] }
`;
const MORE = "  other: { resources: [10.10.180.221/24/eth0], prefer: [cluster1] }\n";

let made: HaDirectory;
let preview: ClusterHandle["preview"];

beforeEach(() => {
  preview = () => undefined;
  made = makeWholeDirectory(FILE);
});

async function planned(before: string, after: string): Promise<PlanDocument> {
  made.write("systole.yaml", before);
  const running = runningIn(made.path);
  return planOf(
    await running.consider({ path: "/new.yaml", text: after }),
    running.model,
    stub({ status: sampleStatus, preview }),
    false,
  );
}

const text = (plan: PlanDocument): string => planText(machine, plan, recordingTerminal().out);

describe("the plan for groups with home nodes", () => {
  it("does not say that a group is interrupted when it only loses its last resource", async () => {
    const { differences } = await planned(FILE, FILE.replace(", nginx]", "]"));
    expect(differences?.map(({ cost }) => cost)).toEqual([
      expect.stringContaining("the others keep running"),
    ]);
  });

  it("shows the groups that start and stop, and the resources that restart", async () => {
    const plan = await planned(FILE, FILE.replace("5s", "9s") + MORE);
    expect(text(plan)).toBe(`  start    other                             on cluster1  it is new
  restart  nginx of ${WEB}  on master    drain of nginx changed
  change   resources.nginx.parameters.drain               from 5s to 9s: ${WEB} is interrupted

\`systole apply\` applies this on every node. Until its first use, you can instead copy the file and run \`systole reload\` on each.
`);
    expect((await planned(FILE, FILE)).steps).toEqual([]);
    expect(text(await planned(FILE, `# a remark\n${FILE}`))).toBe(
      "Nothing to do: the cluster already uses /new.yaml.\n",
    );
  });
});

describe("the plan for groups with placement rules", () => {
  const placed = (file: string): string => `policy: placement\n${file}`;

  it("shows each step after those that it waits for, without steps that are due anyway", async () => {
    const anyway = {
      id: "start lost on master",
      kind: "start",
      node: "master",
      group: "lost",
      after: [],
      why: "",
    } as const;
    const stop = {
      id: "stop old on master",
      kind: "stop",
      node: "master",
      group: "old",
      after: [],
      why: "it moves",
    } as const;
    const start = {
      ...stop,
      id: "start old on cluster1",
      kind: "start",
      node: "cluster1",
      after: [stop.id],
    } as const;
    preview = ({ groups }) => (groups.length > 1 ? [anyway, start, stop] : [anyway]);
    const plan = await planned(placed(FILE), placed(FILE) + MORE);
    expect(plan.steps.map(({ kind, group, node }) => [kind, group, node])).toEqual([
      ["stop", "old", "master"],
      ["start", "old", "cluster1"],
    ]);
    expect(text(plan)).toContain("`systole apply` applies this on every node.");
  });

  it("shows a handover as one move, unless the change turns it off", async () => {
    const move = { group: WEB, after: [], why: "it moves", handover: true } as const;
    const actions = [
      { ...move, id: "stop", kind: "stop", node: "master" },
      { ...move, id: "start", kind: "start", node: "cluster1" },
    ] as const;
    preview = ({ groups }) => (JSON.stringify(groups).includes("cluster1") ? actions : []);
    const moved = placed(FILE).replace("[master]", "[cluster1]");
    const plan = await planned(placed(FILE), moved);
    expect(plan.steps).toMatchObject([
      { kind: "stop", handover: true },
      { kind: "start", handover: true },
    ]);
    expect(text(plan).split("\n")[0]).toMatch(
      /^ +move +\S+ +from master to cluster1 +it moves; its connections are kept$/,
    );
    const cut = await planned(placed(FILE), moved.replace("nginx: {", "nginx: { handover: false,"));
    expect(cut.steps.map(({ handover }) => handover)).toEqual([undefined, undefined]);
  });
});

describe("the plan for a configuration that cannot be applied", () => {
  it("shows the errors with their lines, or the changes that need a restart", async () => {
    const broken = await planned(FILE, FILE.replace("[master]", "[slave]"));
    expect(text(broken)).toMatch(/new.yaml:6:\d+: error: `nodes` has no node "slave"[^]*so there is no plan/);
    const other = await planned(FILE, FILE.replace("eth0 } }]", "eth0, port: 700 } }]"));
    expect(text(other)).toMatch(/new.yaml:2:\d+: error: media[^]*need a restart of the daemons/);
  });
});
