// The size of a node as authors upload it: the core for Workers, without any module of Node.js.
import { gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { bundle } from "../hosts/bundle.js";
import { workerBundle } from "../hosts/function-node/start-gamma.js";

/** About a tenth more than the engine needs, so that a library which is imported by mistake is noticed. */
const MOST_KB = 200;
/** The engine, messages, runtime and host for Workers: everything from @systole/core that a node on Workers needs. */
const CORE = `export { durableNode, fetchDurableNode } from "@systole/core/workers";`;

const kilobytes = (text: string): number => gzipSync(text, { level: 9 }).length / 1000;

it(`the core for Workers takes less than ${String(MOST_KB)} kB`, async () => {
  const core = await bundle({ entry: CORE, for: "workers", minify: true });
  const node = await workerBundle(true);
  process.stdout.write(
    `  @systole/core for Workers: ${kilobytes(core).toFixed(1)} kB gzipped (${(core.length / 1000).toFixed(0)} kB); a whole node ${kilobytes(node).toFixed(1)} kB\n`,
  );
  expect(kilobytes(core)).toBeGreaterThan(20);
  expect(kilobytes(core)).toBeLessThan(MOST_KB);
  expect(kilobytes(node)).toBeGreaterThan(kilobytes(core));
});

it("a module of Node.js in the core is refused", async () => {
  const bundled = (line: string) => bundle({ entry: `${CORE}\n${line}`, for: "workers" });
  await expect(bundled('export { NodeClock, FileStore } from "@systole/core/node";')).rejects.toThrow(
    /node:crypto: imported by core\/src\/host\/node-store.ts/,
  );
  await expect(bundled('import "crypto";')).rejects.toThrow("crypto: imported by the entry");
});
