// After any order of requests, failures and manual changes, a group reaches the state that was requested last.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { BROKEN, promotableGroup, type PlacedGroup } from "../../testing/placed-group.js";

type Deed = (group: PlacedGroup) => void;

const NAMES = ["disk", "address", "base"];
const name = fc.constantFrom(...NAMES);

const wishes: fc.Arbitrary<Deed> = fc.oneof(
  fc.constantFrom<Deed>(
    ({ runner, nowMs }) => runner.want("run", nowMs),
    ({ runner, nowMs }) => runner.want("stop", nowMs),
    ({ runner, nowMs }) => runner.want("stop", nowMs, true),
    ({ runner, nowMs }) => runner.setRole("promoted", nowMs),
    ({ runner, nowMs }) => runner.setRole("started", nowMs),
    ({ runner, nowMs }) => runner.setMaintenance(true, nowMs),
    ({ runner, nowMs }) => runner.setMaintenance(false, nowMs),
    (group) => void (group.isAsked() && group.answer()),
    (group) => void group.lose(),
    (group) => void group.settle(),
  ),
  fc.integer({ min: 1, max: 5000 }).map(
    (ms): Deed =>
      (group) =>
        void group.pass(ms),
  ),
);
const mishaps: fc.Arbitrary<Deed> = fc.oneof(
  fc.record({ name, runs: fc.boolean(), promoted: fc.boolean() }).map(({ name, runs, promoted }): Deed => {
    return (group) =>
      void Object.assign(group.service(name), { runs, promoted: runs && promoted && name !== "address" });
  }),
  fc.record({ name, action: fc.constantFrom("start", "stop", "status", "promote", "demote") }).map(
    ({ name, action }): Deed =>
      (group) =>
        void group.troubles.set(`${action} ${name}`, BROKEN),
  ),
  fc.constant<Deed>(({ troubles }) => troubles.clear()),
);

it("reaches the requested state once nothing fails any more", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(wishes, mishaps), { maxLength: 40, size: "max" }), (deeds) => {
      const group = promotableGroup({ monitorEveryMs: 1000 });
      const { runner, services, troubles } = group;
      for (const deed of deeds) deed(group);
      troubles.clear();
      runner.setMaintenance(false, group.nowMs);
      group.pass(100_000);
      runner.want("run", group.nowMs);
      runner.setRole("promoted", group.nowMs);
      group.pass(200_000);
      expect([runner.state(), runner.promotion.role()]).toEqual(["started", "promoted"]);
      expect([...services.values()].map(({ promoted }) => promoted)).toEqual([true, false, true]);
      runner.want("stop", group.nowMs);
      group.pass(1000);
      expect([runner.state(), runner.promotion.isDemoted()]).toEqual(["stopped", true]);
      expect([...services.values()].some(({ runs }) => runs)).toBe(false);
    }),
    { numRuns: 300 },
  );
});

it("demotes resources before it stops anything, and reports a group as demoted only when it is", async () => {
  await fc.assert(
    fc.property(fc.array(wishes, { maxLength: 40, size: "max" }), (deeds) => {
      const group = promotableGroup({ monitorEveryMs: 1000 });
      const wrong: string[] = [];
      group.onPerform = ({ action, resource }) => {
        const after = NAMES.slice(NAMES.indexOf(resource));
        const promoted = after.filter((one) => group.service(one).promoted);
        if (action === "stop" && promoted.length > 0) wrong.push(`stop ${resource}: ${promoted.join()}`);
      };
      group.runner.want("run", 0);
      group.settle();
      for (const deed of deeds) {
        deed(group);
        const promoted = [...group.services.values()].some((service) => service.promoted);
        if (group.runner.promotion.isDemoted() && promoted) wrong.push("it says that nothing is promoted");
      }
      expect(wrong).toEqual([]);
    }),
    { numRuns: 1500 },
  );
});
