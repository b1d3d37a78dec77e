// The demo, started as a new user does it: its exit status, its output, and that it leaves nothing behind.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { openBrowser } from "../lab-kit/page-lab.js";
import { DIRECTORY_PREFIX, labParent } from "../lab-kit/requirements.js";

const DEMO = fileURLToPath(new URL("../../../examples/two-node-nginx/dist/demo.js", import.meta.url));

interface Ended {
  readonly pid: number;
  readonly code: number | null;
  readonly text: string;
}

/** Runs the demo, and sends it Ctrl-C when it has printed `interruptAt` and `before` has ended. */
async function runDemo(
  args: readonly string[],
  interruptAt?: string,
  before?: (text: string) => Promise<void>,
): Promise<Ended> {
  const child = spawn(process.execPath, [DEMO, ...args], { stdio: ["ignore", "pipe", "inherit"] });
  let text = "";
  let interrupted: Promise<unknown> | undefined;
  child.stdout.on("data", (chunk: Buffer) => {
    text += chunk.toString("utf8");
    if (interrupted !== undefined || interruptAt === undefined || !text.includes(interruptAt)) return;
    interrupted = Promise.resolve(before?.(text)).finally(() => child.kill("SIGINT"));
  });
  const [code] = (await once(child, "close")) as [number | null];
  await interrupted;
  return { pid: child.pid ?? -1, code, text };
}

function leftBy(pid: number): string[] {
  return readdirSync(labParent()).filter((name) => name.startsWith(`${DIRECTORY_PREFIX}${String(pid)}-`));
}

describeInLab("npm run demo", () => {
  it("shows the six acts of the walk-through, all successful, and leaves nothing behind", async () => {
    const { pid, code, text } = await runDemo([]);
    expect(text.match(/ ok$/gm)).toHaveLength(12); // Six in the strip and six in the table.
    expect(text).not.toContain("FAILED");
    expect(text.includes("\u001B")).toBe(false); // The output is no terminal: no colours, no cursor movements.
    expect(code).toBe(0);
    expect(leftBy(pid)).toEqual([]);
  });

  it("ends at once on Ctrl-C, and leaves nothing behind", { tags: "soak" }, async () => {
    const { pid, code } = await runDemo([], "cold start");
    expect(code).toBe(130);
    expect(leftBy(pid)).toEqual([]);
  });

  it(
    "with --web serves a page on which the group can be moved",
    { timeout: 300_000, tags: "soak" },
    async () => {
      const { page, close } = await openBrowser();
      const { pid, code } = await runDemo(["--web"], "The cluster is running", async (text) => {
        await page.goto(/The page stays at (\S+)/.exec(text)?.[1] ?? "");
        await page.getByRole("link", { name: "10.10.180.220/24/eth0:0", exact: true }).click();
        await page.getByText("served by master").waitFor();
        await page.getByText("Move here").click();
        await page.getByText("move 10.10.180.220/24/eth0:0 from master to cluster1").waitFor();
        await page.getByRole("button", { name: "to cluster1" }).click();
        await page.getByText("served by cluster1").waitFor();
      }).finally(close);
      expect(code).toBe(0);
      expect(leftBy(pid)).toEqual([]);
    },
  );

  it("refuses an unknown option", async () => {
    expect((await runDemo(["--with", "hope"])).code).toBe(1);
  });
});
