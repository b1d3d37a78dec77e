// Tests that the example in witness/README.md is the same as the tested code, and works.
import { readFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { handler } from "./testing/documented.js";

it("witness/README.md contains the code of a working witness", async () => {
  const page = await readFile(new URL("../README.md", import.meta.url), "utf8");
  const [, ...code] = (await readFile(new URL("testing/documented.ts", import.meta.url), "utf8")).split("\n");
  const asPublished = code
    .join("\n")
    .replace("../index.js", "@systole/witness")
    .replace("../etcd.js", "@systole/witness/etcd");
  expect(/```ts\n([\s\S]*?)```/.exec(page)?.[1]).toBe(asPublished);
  expect((await handler(new Request("https://witness.example/"))).status).toBe(405);
});
