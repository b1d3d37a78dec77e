// Two daemons move the address and nginx on request, in front of a download, a kept connection and a client with new connections.
import { afterAll, beforeAll, expect, it } from "vitest";
import { closeLab, describeInLab, joined, openStarted, settledOn, systole } from "./in-lab.js";
import type { Lab } from "./lab.js";
import { LastingConnections } from "./lasting-connections.js";
import { monotonicMs, pause } from "./wait.js";

const MOVES = 4;
/** The download lasts eight seconds. */
const DOWNLOAD_MS = 9000;

describeInLab("a planned move", () => {
  let lab: Lab;
  let lasting: LastingConnections;

  beforeAll(async () => {
    lab = await openStarted({ implementation: "systole" });
    lasting = await LastingConnections.open(lab);
  });
  afterAll(async () => {
    await closeLab(lab);
  });

  it(
    "loses no request and cuts no connection",
    async () => {
      for (let move = 0; move < MOVES; move += 1) {
        const [from, to] =
          move % 2 === 0 ? (["master", "cluster1"] as const) : (["cluster1", "master"] as const);
        await joined(lab, from);
        await lasting.downloadAgain();
        const startMs = monotonicMs();
        expect(await systole(lab, from, "status", "--json")).not.toContain(`${from} drains`);
        await systole(lab, from, "standby");
        const asked = move < MOVES / 2 ? from : to;
        await expect.poll(() => systole(lab, asked, "status")).toMatch(new RegExp(`${from}\\s+drains`));
        expect(await settledOn(lab, to)).toBe(to);
        const movedMs = monotonicMs();
        await pause(Math.max(0, DOWNLOAD_MS - (movedMs - startMs)));
        const endMs = monotonicMs();
        const lost = lab.answers
          .since(startMs)
          .filter(({ sentMs, answeredBy }) => sentMs <= endMs && answeredBy === undefined);
        const cut = lasting.cutBetween(startMs, endMs);
        const gapMs = Math.round(lab.answers.longestPause(startMs, endMs));
        process.stdout.write(
          `${from} to ${to}: longest pause ${gapMs} ms, lost ${lost.length}, cut ${JSON.stringify(cut)}\n`,
        );
        expect({ lost, cut }).toEqual({ lost: [], cut: [] });
        expect(lab.holders.timeWith((count) => count > 1, startMs, endMs)).toBe(0);
      }
    },
    MOVES * 60_000,
  );
});
