// The plugins that are part of every program, and the program that other plugins make of them.
import type { Plugin } from "@systole/core/ports";
import { agents } from "./features/agents/index.js";
import { apply } from "./features/apply/index.js";
import { arbiter } from "./features/arbiter/index.js";
import { check } from "./features/check/index.js";
import { completion } from "./features/completion/index.js";
import { config } from "./features/config/index.js";
import { convert } from "./features/convert/index.js";
import { doctor } from "./features/doctor/index.js";
import { fence } from "./features/fence/index.js";
import { init } from "./features/init/index.js";
import { jobs } from "./features/jobs/index.js";
import { keys } from "./features/keys/index.js";
import { nodes } from "./features/nodes/index.js";
import { operate } from "./features/operate/index.js";
import { peers } from "./features/peers/index.js";
import { plugin } from "./features/plugin/index.js";
import { readiness } from "./features/readiness/index.js";
import { record } from "./features/record/index.js";
import { replicas } from "./features/replicas/index.js";
import { resources } from "./features/resources/index.js";
import { status } from "./features/status/index.js";
import { units } from "./features/units/index.js";
import { witness } from "./features/witness/index.js";
import type { OnDemand, ProgramPlugins } from "./kit/machine.js";
import { register } from "./kit/plugins.js";

/** In the order of `systole help --all`. */
// prettier-ignore
const HOST_PLUGINS: readonly Plugin[] = [
  init, convert, check, config, status, doctor, resources, apply, operate, replicas, record, nodes, jobs, fence,
  keys, witness, arbiter, agents, plugin, completion, peers, readiness, units];

/** `plugins` have no options, and provide only ports of the daemon. */
export function programWith(plugins: readonly Plugin[], onDemand: OnDemand): ProgramPlugins {
  return { plugins: [...HOST_PLUGINS, ...plugins].map((one) => register(one)), onDemand, implied: [] };
}
