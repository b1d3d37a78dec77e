// The size of a node as authors upload it: the core for Workers, without any module of Node.js.
import { gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { bundle } from "../hosts/bundle.js";
import { workerBundle } from "../hosts/function-node/start-gamma.js";

/** Cloudflare's limit for a compressed Worker on its free plan. */
const MOST_BYTES = 3_000_000;
/** The engine, messages, runtime and host for Workers: everything from @systole/core that a node on Workers needs. */
const CORE = `export { durableNode, fetchDurableNode } from "@systole/core/workers";`;

it("a whole node fits into a Worker", async () => {
  expect(gzipSync(await workerBundle(true)).length).toBeLessThan(MOST_BYTES);
});

it("a module of Node.js in the core is refused", async () => {
  const bundled = (line: string) => bundle({ entry: `${CORE}\n${line}`, for: "workers" });
  await expect(bundled('export { NodeClock, FileStore } from "@systole/core/node";')).rejects.toThrow(
    /node:crypto: imported by core\/src\/host\/node-store.ts/,
  );
  await expect(bundled('import "crypto";')).rejects.toThrow("crypto: imported by the entry");
});
