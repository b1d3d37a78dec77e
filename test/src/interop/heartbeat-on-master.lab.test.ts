// Runs all chains of acts with heartbeat on master and Systole on cluster1.
import { HEARTBEAT_ON_MASTER } from "./chain-run.js";
import { CHAINS } from "./chains.js";
import { describeChain } from "./describe-chain.js";

for (const chain of CHAINS) describeChain(chain, [HEARTBEAT_ON_MASTER]);
