// A download and its source, with a network between them that does what it likes.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { textMessage } from "../../ports/index.js";
import { Download } from "./download.js";
import { Source } from "./source.js";
import { type Piece, pieceMessage, readTransferMessage } from "./transfer-messages.js";

const textOf = (mark: number) =>
  Array.from({ length: 400 }, (_, index) => `word-${index % 3 === 0 ? mark : 0}-${index}`).join();

const happening = fc.record({
  kind: fc.constantFrom("change", "restart", "request", "request", "unasked", "replay", "wait"),
  number: fc.nat(1000),
});

it("has the wanted text in the end, and never a wrong one, whatever was lost, repeated or forgotten before", async () => {
  await fc.assert(
    fc.property(fc.array(happening, { maxLength: 60 }), (happenings) => {
      const [download, texts, sent] = [new Download(), new Map([[0, ""]]), [] as Piece[]];
      let [source, nowMs, wallMs] = [new Source(2), 0, 1e9];
      const change = (mark: number) => {
        texts.set(source.add(textOf(mark), { nowMs, wallMs: (wallMs += 1) }), textOf(mark));
        download.want(source.latest, nowMs);
      };
      const deliver = (pieces: readonly Piece[], lost: number) => {
        sent.push(...pieces);
        for (const piece of pieces.filter((_, index) => ((lost >> index) & 1) === 0))
          download.take(piece, nowMs);
        expect(download.text).toBe(texts.get(download.version));
      };
      const request = (lost: number) => {
        const asked = download.request(nowMs);
        if (asked !== undefined) deliver(source.pieces(asked, nowMs), lost);
      };
      change(0);
      for (const { kind, number } of happenings) {
        nowMs += kind === "wait" ? 100 * number : 60;
        // The next daemon has a clock that was set back.
        if (kind === "restart") [source, wallMs] = [new Source(2), wallMs - 1e6];
        if (kind === "change" || kind === "restart") change(number);
        if (kind === "request") request(number);
        if (kind === "unasked")
          deliver(source.pieces({ version: source.latest, base: 0, indexes: [number % 8] }, nowMs), 0);
        if (kind === "replay") deliver(sent.slice(number % (sent.length + 1)).slice(0, 8), 0);
      }
      for (let round = 0; round < 30; round += 1) {
        download.want(source.latest, (nowMs += 1000));
        request(0);
      }
      expect(download.version).toBe(source.latest);
      expect(download.deadline()).toBe(Infinity);
    }),
    { numRuns: 300 },
  );
});

it("asks less often, and for less, while nothing arrives", () => {
  const download = new Download();
  download.want(7, 0);
  const requests = Array.from({ length: 8 }, () => {
    const atMs = download.deadline();
    return [atMs, download.request(atMs)?.indexes.length];
  });
  expect(requests).toEqual([
    [0, 8],
    [50, 4],
    [150, 2],
    [350, 1],
    [750, 1],
    [1550, 1],
    [2550, 1],
    [3550, 1],
  ]);
});

it.each([{ index: 3, count: 3 }, { count: 2 ** 40 }, { data: "x".repeat(701) }])(
  "refuses a piece with %j",
  (change) => {
    const piece = { version: 1, base: 0, index: 0, count: 3, data: "x" };
    expect(readTransferMessage(pieceMessage("report", piece))).toEqual({
      kind: "piece",
      series: "report",
      piece,
    });
    expect(readTransferMessage(pieceMessage("report", { ...piece, ...change }))).toEqual({ kind: "invalid" });
    expect(readTransferMessage(textMessage({ t: "NS_systole_fetch", of: "report", want: "1 x" }))).toEqual({
      kind: "invalid",
    });
  },
);
