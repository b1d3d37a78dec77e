// The contract of `ClusterValues`: reads and writes are linearizable across nodes, and the outcome of a write is true.
import type { ClusterValues, VersionedValue } from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectAnswer, expectCode, expectEqual, expectThat } from "./expectations.js";

/** Two nodes of a cluster that has no values at the start of each case. */
export interface ClusterValuesSubject {
  readonly one: ClusterValues;
  readonly other: ClusterValues;
  /** Cuts `one` from the majority. Returns a function that ends the cut, and resolves when `one` is back. */
  cutOff?(): () => Promise<void>;
}

export function clusterValuesOffers({ cutOff }: ClusterValuesSubject): readonly string[] {
  return cutOff === undefined ? [] : ["cutOff"];
}

const KEY = "contract.key";
const live = (): AbortSignal => new AbortController().signal;
const read = (node: ClusterValues): Promise<VersionedValue> => node.read(KEY, live());

async function attempt(
  node: ClusterValues,
  version: number,
  value: string | undefined,
  key = KEY,
  signal = live(),
): Promise<string> {
  return (await expectAnswer(() => node.compareAndSet(key, version, value, signal), "compareAndSet")).outcome;
}

async function set(node: ClusterValues, value: string | undefined): Promise<void> {
  expectEqual(
    await attempt(node, (await read(node)).version, value),
    "done",
    "a write over the version that was read",
  );
}

export const clusterValuesContract: readonly ContractCase<ClusterValuesSubject>[] = [
  {
    id: "missing",
    name: "has version 0 for a key that was never written, or was deleted",
    async run({ one }) {
      expectEqual(one.whyUnavailable(), undefined, "whyUnavailable");
      expectEqual(await one.read("constructor", live()), { version: 0 }, "a new key");
      await set(one, "a");
      await set(one, undefined);
      expectEqual(await read(one), { version: 0 }, "a deleted key");
    },
  },
  {
    id: "reads-what-was-done",
    name: "reads on any node what was written before on another",
    async run({ one, other }) {
      for (const [index, value] of ["a", "", 'two\n"lines" ä', "x".repeat(4096)].entries()) {
        const [writer, reader] = index % 2 === 0 ? [one, other] : [other, one];
        await set(writer, value);
        expectEqual((await read(reader)).value, value, "the value on the other node");
      }
    },
  },
  {
    id: "versions-grow",
    name: "has a higher version after each write, also of the same value and after a deletion",
    async run({ one }) {
      await set(one, "a");
      for (const values of [["a"], [undefined, "a"]]) {
        const before = await read(one);
        for (const value of values) await set(one, value);
        expectThat((await read(one)).version > before.version, "the version has not grown");
        expectEqual(await attempt(one, before.version, "b"), "not-done", "a write over an earlier version");
      }
    },
  },
  {
    id: "one-winner",
    name: "does only one of several writes over the same version, also if their values are equal",
    async run({ one, other }) {
      const outcomes = await Promise.all([one, other, one].map((node) => attempt(node, 0, "mine")));
      expectEqual(outcomes.toSorted(), ["done", "not-done", "not-done"], "the outcomes");
    },
  },
  {
    id: "refuses",
    name: "answers `not-done` to a write that is too long or already cancelled",
    async run({ one }) {
      expectEqual(await attempt(one, 0, "x".repeat(32_769)), "not-done", "a long value");
      expectEqual(await attempt(one, 0, "a", "k".repeat(256)), "not-done", "a long key");
      expectEqual(await attempt(one, 0, "a", KEY, AbortSignal.abort()), "not-done", "a cancelled write");
      expectEqual(await read(one), { version: 0 }, "the key afterwards");
    },
  },
  {
    id: "watch",
    name: "reports the changes of the watched key in order, until the watch ends",
    async run({ one, other }) {
      const seen: (string | undefined)[] = [];
      const end = other.watch(KEY, ({ value }) => seen.push(value));
      await attempt(one, 0, "elsewhere", "contract.other");
      for (const value of ["a", undefined, "b", "late"]) {
        if (value === "late") end();
        await set(one, value);
        await read(other);
      }
      expectEqual(seen, ["a", undefined, "b"], "the reported values");
    },
  },
  {
    id: "cut-off",
    name: "neither reads nor confirms a write without a majority, and never does a write that was `not-done`",
    needs: "cutOff",
    async run(subject) {
      const { one, other } = subject;
      await set(one, "before");
      const { version } = await read(one);
      const rejoin = subject.cutOff?.();
      const [{ outcome }] = await Promise.all([
        one.compareAndSet(KEY, version, "alone", live()),
        expectCode(read(one), "STORE_FAILED", "a read without a majority"),
      ]);
      expectThat(outcome !== "done", "a write without a majority was confirmed");
      await rejoin?.();
      const { value } = await read(one);
      expectThat(
        value === "before" || (value === "alone" && outcome === "unknown"),
        `the write was ${outcome}, and the value is ${value}`,
      );
      expectEqual((await read(other)).value, value, "the value on the other node");
    },
  },
];
