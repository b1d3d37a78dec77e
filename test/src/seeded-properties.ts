// Gives property tests a fixed seed. By default fast-check takes a new one in each run.
import * as fc from "fast-check";
import { SEED } from "./seeds.js";

fc.configureGlobal({ seed: SEED });
