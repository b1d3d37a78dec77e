// `systole reap` removes the addresses that a dead daemon has left.
import { expect, it, vi } from "vitest";
import { daemons } from "./in-test.js";

const ON_ETH0 = { family: 4, prefixLength: 24, interface: "eth0" } as const;

it("removes only the addresses of Systole, and goes on after one that cannot be removed", async () => {
  const { alpha } = await daemons(0);
  for (const address of ["10.0.0.1", "10.0.0.2", "10.0.0.3"])
    alpha.card.add({ ...ON_ETH0, address, owner: "systole" });
  vi.spyOn(alpha.card, "remove").mockImplementationOnce(() => {
    throw new Error("EPERM");
  });
  expect(await alpha.systole("reap")).toEqual({
    code: 1,
    out: "removed 10.0.0.2/24 from eth0\nremoved 10.0.0.3/24 from eth0\n",
    err: "systole reap: 10.0.0.1/24 stays on eth0: EPERM\n",
  });
  for (const out of ["removed 10.0.0.1/24 from eth0\n", ""])
    expect(await alpha.systole("reap")).toEqual({ code: 0, out, err: "" });
  expect(alpha.card.has("192.0.2.1")).toBe(true);
});

it("removes nothing while a daemon runs, even if it does not answer", async () => {
  const { alpha } = await daemons(1);
  alpha.card.add({ ...ON_ETH0, address: "10.0.0.1", owner: "systole" });
  alpha.daemon?.signal("SIGSTOP");
  await expect(alpha.must("reap")).rejects.toThrow(
    /108:\n.*no virtual IP was removed, because a daemon runs at /,
  );
  expect(alpha.card.has("10.0.0.1")).toBe(true);
});
