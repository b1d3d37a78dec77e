// Runs all chains of acts with Systole on master and heartbeat on cluster1.
import { SYSTOLE_ON_MASTER } from "./chain-run.js";
import { CHAINS } from "./chains.js";
import { describeChain } from "./describe-chain.js";

for (const chain of CHAINS) describeChain(chain, [SYSTOLE_ON_MASTER]);
