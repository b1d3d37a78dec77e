// The sealer of a function talks to that of a daemon, although each call may reach another instance.
import { expect, it, onTestFinished } from "vitest";
import { readFrame } from "./frame-cipher.js";
import { StoredSealer } from "./stored.js";
import { SealedCluster } from "./testing/sealed-cluster.js";

const base64 = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString("base64");

async function pair() {
  const cluster = new SealedCluster();
  onTestFinished(() => cluster.close());
  await cluster.prepare("alpha", "cloud");
  await cluster.start("alpha", "enforce");
  const { own, nodes } = cluster.directory("cloud").read();
  const cell = { state: undefined as unknown, keys: { alpha: [base64(nodes.get("alpha")?.[0]?.bytes)] } };
  /** A new instance opens the frames, and answers. Returns the messages, or why they were refused. */
  const call = async (frames: readonly Uint8Array[]): Promise<readonly string[]> => {
    const sealer = new StoredSealer({ self: "cloud", secretKey: base64(own[0]?.expose()) });
    sealer.attach({ send: (frame) => cluster.carry("cloud", frame) });
    await sealer.resume(cell.state, cell.keys);
    const openings = frames.map((frame) => sealer.open(frame, "http"));
    cluster.carry("cloud", sealer.seal(Buffer.from("answer")));
    cell.state = JSON.parse(JSON.stringify(sealer.snapshot()));
    return openings.flatMap((one) =>
      one.ok ? one.messages.map(({ bytes }) => Buffer.from(bytes).toString()) : one.reason,
    );
  };
  await call([cluster.say("alpha", "hello")]);
  return { cluster, cell, call };
}

it("opens each frame once, and never repeats a counter within an epoch, also after the loss of its state", async () => {
  const { cluster, cell, call } = await pair();
  const [first, second] = [cluster.say("alpha", "first"), cluster.say("alpha", "second")];
  expect(await call([first])).toEqual(["first"]);
  expect(await call([second, first])).toEqual(["second", "replayed"]);
  cell.state = undefined;
  expect(await call([second])).toEqual([]);
  expect(await call([cluster.say("alpha", "third")])).toEqual(["third"]);
  const sent = cluster.captured.flatMap(({ from, bytes }) =>
    from === "cloud" ? (readFrame(bytes) ?? []) : [],
  );
  expect(new Set(sent.map(({ epoch, counter }) => `${base64(epoch)} ${counter}`)).size).toBe(sent.length);
  expect(cluster.taken.get("alpha")).toHaveLength(5);
});

it("refuses a node whose keys the record has revoked", async () => {
  const { cluster, cell, call } = await pair();
  cell.keys = { alpha: [] };
  expect(await call([cluster.say("alpha", "still here")])).toEqual(["unknown-key"]);
});
