// The features that are part of the daemon itself, in the order of `systole help --all`.
import { agents } from "./features/agents/index.js";
import { apply } from "./features/apply/index.js";
import { arbiter } from "./features/arbiter/index.js";
import { check } from "./features/check/index.js";
import { completion } from "./features/completion/index.js";
import { config } from "./features/config/index.js";
import { convert } from "./features/convert/index.js";
import { doctor } from "./features/doctor/index.js";
import { explain } from "./features/explain/index.js";
import { fence } from "./features/fence/index.js";
import { history } from "./features/history/index.js";
import { init } from "./features/init/index.js";
import { jobs } from "./features/jobs/index.js";
import { keys } from "./features/keys/index.js";
import { nodes } from "./features/nodes/index.js";
import { operate } from "./features/operate/index.js";
import { plugin } from "./features/plugin/index.js";
import { reachability } from "./features/reachability/index.js";
import { readiness } from "./features/readiness/index.js";
import { record } from "./features/record/index.js";
import { replicas } from "./features/replicas/index.js";
import { report } from "./features/report/index.js";
import { resources } from "./features/resources/index.js";
import { simulate } from "./features/simulate/index.js";
import { status } from "./features/status/index.js";
import { sync } from "./features/sync/index.js";
import { units } from "./features/units/index.js";
import { web } from "./features/web/index.js";
import { wire } from "./features/wire/index.js";
import { witness } from "./features/witness/index.js";
import type { Feature } from "./node/feature.js";

// prettier-ignore
export const FEATURES: readonly Feature[] = [
  init, convert, check, config, simulate, status, doctor, explain, history, report, resources, apply, operate, replicas, record, nodes, sync,
  jobs, fence, keys, web, witness, arbiter, agents, plugin, wire, completion, readiness, reachability, units];
