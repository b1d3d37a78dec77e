// What `systole explain` and `systole events` read from journals when the other node cannot be asked.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";

const JOURNAL = "/var/lib/systole/journal/journal.jsonl";

it("explains a move from its own journal and from a copy, and says first how its daemon has ended", async () => {
  const cluster = await daemons(2, { hasSystemd: false });
  const { alpha, bravo, world } = cluster;

  await cluster.pass(20_000);
  await alpha.must("move web bravo");
  await cluster.pass(5000);
  alpha.daemon?.signal("SIGKILL");
  for (const name of ["web", "nginx"])
    expect(await alpha.must(`explain ${name}`)).toMatch(
      /^the daemon of alpha is not running: it was killed or crashed.*web is started on bravo.*This shows only what alpha saw\./s,
    );
  expect(await alpha.must("explain bravo")).toContain("gives web to bravo");
  const { stories, endedDaemon } = JSON.parse(await alpha.must("explain web --json"));
  const { time } = JSON.parse(alpha.files.text(JOURNAL).trim().split("\n").at(-1) ?? "");
  expect(endedDaemon).toMatchObject({ node: "alpha", died: true, lastSignAt: time });
  expect(stories[0].steps.slice(0, 3)).toMatchObject([
    { name: "operator.requested", cause: null },
    { cause: 0 },
    { name: "group.claimed", cause: expect.any(Number) },
  ]);

  alpha.write("/root/copy/journal.jsonl", bravo.files.text(JOURNAL));
  const ofBoth = await alpha.must("explain web --journal /root/copy");
  expect(ofBoth).toContain("bravo has started nginx");
  expect(ofBoth).not.toContain("This shows only");

  await bravo.must("stop");
  expect(await bravo.must("explain web")).toMatch(
    /^the daemon of bravo is not running: at \S+ \S+ it was stopped:\s+\w/,
  );
  expect(await bravo.must(`explain web --at ${new Date(world.wallMs).toISOString()}`)).toMatch(/^web /);
  expect(await alpha.must("explain web --at 1999-01-01")).toContain("does not show the state of web");
  await expect(alpha.must("explain mail")).rejects.toThrow(/with 1:.*known names: web, alpha, bravo/s);
  expect(await alpha.systole("explain web --at noon")).toMatchObject({ code: 64 });
});

it("reports a missing journal, and prints entries as sentences, or unchanged with --json", async () => {
  const { alpha } = await daemons(0);
  await expect(alpha.must("explain web")).rejects.toThrow(/with 1:.*no event log/s);
  expect(await alpha.systole("events")).toMatchObject({ code: 1, out: "" });
  const fields = { node: "bravo", to: "dead", reason: "silent" };
  const entry = { node: "alpha", level: "warn", name: "node.changed", fields };
  const lines = [1, 2].map(
    (seq) => `${JSON.stringify({ seq, time: `2026-01-05T10:00:0${seq}.000Z`, ...entry })}\n`,
  );
  alpha.write(JOURNAL, lines.join(""));
  expect(await alpha.must("events")).toContain("alpha declares bravo offline");
  expect(await alpha.must("events --json")).toBe(lines.join(""));
  expect(await alpha.must("events --json --since 2026-01-05T10:00:02Z")).toBe(lines[1]);
});
