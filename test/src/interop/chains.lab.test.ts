// Runs all chains of acts, with either program on master.
import { describe } from "vitest";
import { soakUnless } from "../soak.js";
import { CHAINS } from "./chains.js";
import { describeChain } from "./describe-chain.js";

for (const chain of CHAINS)
  describe("a chain", soakUnless(["killed", "cable"].includes(chain.name)), () => describeChain(chain));
