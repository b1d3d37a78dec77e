// The entry point of the bundle with mutations.
import { live, type Complaint } from "@systole/sim";
import { lifeOfSeed, type LifeKind } from "../lives/life-of-seed.js";
import { AUTHENTICATOR } from "../simulated-cluster.js";

export function complaintsOf(seed: number, kind?: LifeKind): readonly Complaint[] {
  return live(lifeOfSeed(seed, AUTHENTICATOR, kind)).complaints;
}
