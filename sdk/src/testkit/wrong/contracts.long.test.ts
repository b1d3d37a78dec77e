// Checks that each contract accepts a correct implementation, and detects intentionally wrong ones with the expected cases.
import { haresourcesPolicy, heartbeatMembership } from "@systole/core/engine";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { CONTRACT_PORTS, contractFor, type ContractPort, type ContractSubjects } from "../contracts.js";
import { authenticators } from "./authenticators.js";
import { checks } from "./checks.js";
import { clusterValues } from "./cluster-values.js";
import { missedBy, unusedCases, failedCases, type ContractTrial } from "./contract-trial.js";
import { fenceDevices } from "./fence-devices.js";
import { memberships } from "./memberships.js";
import { notifiers } from "./notifiers.js";
import { quorums } from "./quorums.js";
import { resourceAgents } from "./resource-agents.js";
import { resourcePolicies } from "./resource-policies.js";
import { sealers } from "./sealers.js";
import { stores } from "./stores.js";
import { transports } from "./transports.js";
import { commands, converters, peerServices, receivers, settings, tasks } from "./daemon-ports.js";

const TRIALS: { readonly [Port in ContractPort]: ContractTrial<ContractSubjects[Port]> } = {
  authenticator: authenticators,
  check: checks,
  "cluster-values": clusterValues,
  "daemon/command": commands,
  "daemon/peer-service": peerServices,
  "daemon/converter": converters,
  "daemon/receivers": receivers,
  "daemon/settings": settings,
  "daemon/task": tasks,
  "fence-device": fenceDevices,
  membership: memberships(heartbeatMembership),
  notifier: notifiers,
  quorum: quorums,
  "resource-agent": resourceAgents,
  "resource-policy": resourcePolicies(haresourcesPolicy),
  sealer: sealers,
  store: stores,
  transport: transports,
};

function testContract<Port extends ContractPort>(port: Port): void {
  const contract = contractFor(port);
  const { right, wrong } = TRIALS[port];

  it("accepts a correct implementation, to which every case applies", async () => {
    expect(await failedCases(contract, right)).toEqual([]);
  }, 60_000);

  it.each(wrong)("detects an implementation that $name", async (one) => {
    expect(one.caughtBy).not.toEqual([]);
    expect(await missedBy(contract, one)).toEqual([]);
  });

  it("has no case that detects none of them", () => {
    expect(unusedCases(contract, wrong)).toEqual([]);
  });
}

// The contracts have time limits. On a virtual clock a busy machine does not exceed them, and an implementation that hangs costs no time.
beforeAll(() => void vi.useFakeTimers().setTimerTickMode("nextTimerAsync"));
afterAll(() => void vi.useRealTimers());

for (const port of CONTRACT_PORTS)
  describe(`the contract of ${port}`, () => {
    testContract(port);
  });
