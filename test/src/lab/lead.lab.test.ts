// Runs `lead` in several processes with a real witness, while processes and the witness are killed and paused.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterKey } from "@systole/witness";
import { expect, it, onTestFinished } from "vitest";
import { pageText } from "../lab-kit/page-steps.js";
import { NodeProgram } from "./node-program.js";

const SECRET = "the secret of the witness in this test";

/** Prints when its work begins and is aborted, by the monotonic clock that all processes share. */
const CANDIDATE = `
  import { once } from "node:events";
  import { lead } from "@systole/witness";
  const witness = { url: process.env.WITNESS_URL, key: process.env.WITNESS_KEY };
  await lead("mailer", { witness, leaseMs: 4000 }, async (signal, epoch) => {
    console.log("begins", epoch, String(process.hrtime.bigint()));
    await once(signal, "abort");
    console.log("aborts", epoch, String(process.hrtime.bigint()));
  });`;

interface Run {
  readonly program: NodeProgram;
  readonly epoch: number;
  readonly beginNs: bigint;
  readonly abortNs: bigint | undefined;
}

function runsOf(programs: readonly NodeProgram[]): readonly Run[] {
  const runs = programs.flatMap((program) =>
    [...program.output.matchAll(/^begins (\d+) (\d+)\n/gm)].map(([, epoch, begin = ""]) => {
      const abort = new RegExp(String.raw`^aborts ${epoch} (\d+)\n`, "m").exec(program.output)?.[1];
      const abortNs = abort === undefined ? undefined : BigInt(abort);
      return { program, epoch: Number(epoch), beginNs: BigInt(begin), abortNs };
    }),
  );
  return runs.toSorted((one, other) => Number(one.beginNs - other.beginNs));
}

class Witness {
  readonly #store = mkdtempSync(join(tmpdir(), "lead-"));
  #listen = "127.0.0.1:0";

  constructor() {
    onTestFinished(() => rmSync(this.#store, { recursive: true }));
  }

  /** Each start has the same store and port. */
  async start(): Promise<NodeProgram> {
    const options = ["--listen", this.#listen, "--store", this.#store, "--longest-lease", "4"];
    const program = new NodeProgram(["program/dist/main.js", "witness", ...options], {
      SYSTOLE_WITNESS_SECRET: SECRET,
    });
    await expect.poll(() => program.output).toMatch(/listens on .*\n/);
    this.#listen = /127\.0\.0\.1:\d+/.exec(program.output)?.[0] ?? "";
    return program;
  }

  async startClient(code: string, job = "mailer"): Promise<NodeProgram> {
    const env = { WITNESS_URL: `http://${this.#listen}/`, WITNESS_KEY: await clusterKey(SECRET, job) };
    return new NodeProgram(["--input-type=module", "--eval", code], env);
  }
}

it("never has two leaders that run and are not aborted, and raises the epoch with each", async () => {
  const witness = new Witness();
  const server = await witness.start();
  const programs = await Promise.all([1, 2, 3].map(() => witness.startClient(CANDIDATE)));
  /** By epoch: when the test has killed or paused the leader. */
  const haltedNs = new Map<number, bigint>();
  const leaderAfter = async (epoch: number): Promise<Run> => {
    const find = (): Run | undefined =>
      runsOf(programs).find((run) => run.epoch > epoch && run.abortNs === undefined);
    await expect.poll(find).toBeDefined();
    return find() as Run;
  };
  const abortOf = async ({ program, epoch }: Run): Promise<void> => {
    await expect.poll(() => program.output).toContain(`aborts ${epoch} `);
  };
  const halt = ({ program, epoch }: Run, signal: NodeJS.Signals): void => {
    program.child.kill(signal);
    haltedNs.set(epoch, process.hrtime.bigint());
  };

  const killed = await leaderAfter(0);
  halt(killed, "SIGKILL");

  const paused = await leaderAfter(killed.epoch);
  halt(paused, "SIGSTOP");
  const beforeStall = await leaderAfter(paused.epoch);
  paused.program.child.kill("SIGCONT");
  await abortOf(paused);

  server.child.kill("SIGSTOP");
  await abortOf(beforeStall);
  server.child.kill("SIGCONT");

  const beforeCrash = await leaderAfter(beforeStall.epoch);
  await server.end("SIGKILL");
  await abortOf(beforeCrash);
  await witness.start();
  await leaderAfter(beforeCrash.epoch);

  const runs = runsOf(programs);
  for (const [index, next] of runs.slice(1).entries()) {
    const { epoch, abortNs } = runs[index] as Run;
    expect(next.epoch).toBeGreaterThan(epoch);
    expect(haltedNs.get(epoch) ?? abortNs).toBeLessThan(next.beginNs);
  }
});

it("runs the example of docs/reference/library.md, which says when its key is wrong", async () => {
  const page = pageText("docs/reference/library.md");
  const code = /```js\n([^]*?)```/.exec(page)?.[1] ?? "";
  const witness = new Witness();
  await witness.start();
  const [first, stranger] = [await witness.startClient(code), await witness.startClient(code, "other")];
  await expect.poll(() => first.output).toContain("sending mail in epoch 1");
  const second = await witness.startClient(code);
  expect(await first.end("SIGTERM")).toBe(0);
  await expect.poll(() => second.output).toContain("sending mail in epoch 2");
  await expect.poll(() => stranger.output).toMatch(/^mailer: the witness cannot be asked: .*key/);
});
