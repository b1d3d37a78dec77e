import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it } from "vitest";
import { Account } from "./account.js";

const { signal } = new AbortController();
const account = new Account(userInfo().username, tmpdir(), new NodeProcesses());
const answerOf = (bytes: number) => account.run(["head", "-c", String(bytes), "/dev/zero"], signal);

it("returns the whole of a long answer, such as a profile with many rules of pg_hba.conf", async () => {
  expect((await answerOf(3_000_000)).length).toBe(3_000_000);
});

it("refuses an answer that it cannot return whole", async () => {
  await expect(answerOf(65 * 2 ** 20)).rejects.toThrow("the answer of head is larger than 64 MiB");
});
