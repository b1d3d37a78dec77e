import { expect, it } from "vitest";
import type { PolicyOutput } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { Elsewhere } from "./elsewhere.js";

it("the network is asked again only after a pause, however fast the answer was", () => {
  const asked: PolicyOutput[] = [];
  let lastId = 0;
  const elsewhere = new Elsewhere({
    group: { key: "web", home: "alpha", resources: [{ name: "ip", agent: "ipaddr", tellsElsewhere: true }] },
    timeoutMs: 1000,
    nextId: () => (lastId += 1),
    emit: (output) => void asked.push(output),
  });
  elsewhere.ask(0);
  elsewhere.report(1, { ok: false, kind: "not-here", reason: "no such interface" }, 0);
  for (const atMs of [0, 1, LIMITS.elsewhereAgainMs - 1]) elsewhere.ask(atMs);
  expect(asked).toHaveLength(1);
  elsewhere.ask(LIMITS.elsewhereAgainMs);
  expect(asked).toHaveLength(2);
});
