// heartbeat's unmodified `cl_status` gets the same output and exit codes from Systole as from heartbeat. Two mixed clusters run, with the
// programs on opposite nodes, so that each node answers once as heartbeat and once as Systole.
import { beforeAll, expect, it } from "vitest";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { Lab } from "../lab-kit/lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { waitFor } from "../lab-kit/wait.js";
import { HEARTBEAT_ON_MASTER, openAtRest, SYSTOLE_ON_MASTER } from "./chain-run.js";
import { askAll, CL_STATUS, questions, type Answered } from "./cl-status.js";
import { describeInterop } from "./describe-chain.js";
import { PATIENT } from "./unharmed.js";
import type { Pairing } from "./act-records.js";

/** Hundreds of programs are started one after another, beside other clusters. */
const ASKING_TIMEOUT_MS = 600_000;
const OWN_CL_STATUS = [process.execPath, LAUNCHER, "compat", "cl_status"] as const;

type Answers = Readonly<Record<string, Answered | undefined>>;

/** The answers of each node to heartbeat's program. On Systole's node, `program` asks. */
async function answersOf(
  pairing: Pairing,
  program: readonly string[] = [CL_STATUS],
): Promise<Readonly<Record<NodeName, Answers>>> {
  const { implementations } = pairing;
  const variant = { ...PATIENT, initdeadSeconds: 3 };
  const lab = await openAtRest({ implementation: "heartbeat", implementations, variant });
  try {
    await untilSilent(lab);
    const ask = (node: NodeName) =>
      askAll(lab, node, implementations[node] === "systole" ? program : [CL_STATUS]);
    const [master, cluster1] = await Promise.all([ask("master"), ask("cluster1")]);
    return { master: byQuestion(master), cluster1: byQuestion(cluster1) };
  } finally {
    await lab.close();
  }
}

/**
 * ipfail asks for a failback a few seconds after the start. Each message of that makes `cl_status` wait anew for an answer, until its alarm ends it with 12.
 * It exits with 13 when neither an answer nor a message has come in the time given.
 */
async function untilSilent(lab: Lab): Promise<void> {
  const unanswered = [CL_STATUS, "clientstatus", "nobody", "ipfail", "4000"];
  await waitFor("a silent cluster", async () => (await lab.node("master").host.run(unanswered)).code === 13, {
    timeoutMs: 60_000,
  });
}

function byQuestion(answers: readonly Answered[]): Answers {
  return Object.fromEntries(questions().map((question, index) => [question.join(" "), answers[index]]));
}

describeInterop("cl_status", () => {
  let heartbeats: Readonly<Record<NodeName, Answers>>;
  let systoles: Readonly<Record<NodeName, Answers>>;

  beforeAll(async () => {
    const [one, other] = await Promise.all([answersOf(HEARTBEAT_ON_MASTER), answersOf(SYSTOLE_ON_MASTER)]);
    heartbeats = { master: one.master, cluster1: other.cluster1 };
    systoles = { master: other.master, cluster1: one.cluster1 };
  }, ASKING_TIMEOUT_MS);

  it.each(NODE_NAMES)("heartbeat's program gets from Systole on %s what heartbeat answers", (node) => {
    expect(systoles[node]).toEqual(heartbeats[node]);
  });

  // It starts Node.js for each question.
  it("Systole's own program prints the same", { timeout: ASKING_TIMEOUT_MS, tags: "soak" }, async () => {
    expect((await answersOf(HEARTBEAT_ON_MASTER, OWN_CL_STATUS)).cluster1).toEqual(heartbeats.cluster1);
  });

  it("reports client programs on the peer with either daemon there", () => {
    const online = { code: 0, stdout: expect.stringContaining("online") as string };
    expect(heartbeats.master["clientstatus cluster1 ipfail 3000"]).toMatchObject(online);
    expect(systoles.master["clientstatus cluster1 ipfail 3000"]).toMatchObject(online);
  });
});
