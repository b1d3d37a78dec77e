// The list of programs, and where they are offered: in the configured directory while the plugin is started, else in a temporary one for each use. Each is a
// link to one Perl script, because monitors call them often, Node.js starts slowly, and a shell cannot use a socket.
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type {
  AgentPrograms,
  Attributes,
  Clock,
  ClusterAccess,
  Logger,
  NodeProblems,
  ScriptedResource,
  Startable,
} from "@systole/sdk";
import * as v from "valibot";
import { attrdUpdater, crmAttribute, crmMaster } from "./attribute-programs.js";
import { type Call, EXIT, Exit, type Outcome, unsupported } from "./call.js";
import { cibadmin, crmDiff } from "./cibadmin.js";
import { ClusterState, type Program } from "./cluster-state.js";
import { crmMon } from "./crm-mon.js";
import { DelayedWrites } from "./delayed-writes.js";
import { crmadmin, crmNode, pacemakerd, VERSION_TEXT } from "./node-programs.js";
import { openProgramServer, type ProgramServer } from "./program-server.js";
import { crmFailcount, crmResource } from "./resource-programs.js";

export const ProgramsConfig = v.optional(
  v.strictObject({
    /** Directory for the programs, which is removed at the end. Absent: they exist only while an agent runs. */
    directory: v.optional(v.pipe(v.string(), v.startsWith("/", "must be an absolute path"))),
    /** Whether the cluster has fence devices. */
    fencing: v.optional(v.boolean(), false),
  }),
  {},
);

export type ProgramsConfig = v.InferOutput<typeof ProgramsConfig>;

const absent: Program = ({ program }) => unsupported(program);

const PROGRAMS: ReadonlyMap<string, Program> = new Map([
  ["attrd_updater", attrdUpdater],
  ["cibadmin", cibadmin],
  ["crm_attribute", crmAttribute],
  ["crm_diff", crmDiff],
  ["crm_failcount", crmFailcount],
  ["crm_master", crmMaster],
  ["crm_mon", crmMon],
  ["crm_node", crmNode],
  ["crm_resource", crmResource],
  ["crmadmin", crmadmin],
  ["pacemakerd", pacemakerd],
  // These hide programs of an installed Pacemaker, whose failure no operator would see.
  ["crm_simulate", absent],
  ["crm_standby", absent],
  ["crm_ticket", absent],
  ["stonith_admin", absent],
]);

/** Number of resources that are remembered, the latest ones. */
const MAX_RESOURCES = 10_000;
/** How much of a command line the status quotes. */
const MAX_QUOTED_CHARACTERS = 200;

export interface ProgramServices {
  readonly cluster: ClusterAccess;
  readonly attributes: Attributes;
  readonly problems: NodeProblems;
  readonly clock: Clock;
  readonly log: Logger;
}

export class PacemakerPrograms implements AgentPrograms, Startable {
  readonly #config: ProgramsConfig;
  readonly #services: ProgramServices;
  readonly #resources = new Map<string, ScriptedResource>();
  readonly #delayed: DelayedWrites;
  #server: ProgramServer | undefined;

  constructor(config: ProgramsConfig, services: ProgramServices) {
    this.#config = config;
    this.#services = services;
    this.#delayed = new DelayedWrites(services);
  }

  async start(): Promise<void> {
    const { directory } = this.#config;
    if (directory === undefined) return;
    try {
      this.#server = await this.#open(directory);
    } catch (cause) {
      const advice =
        "agents get the programs in a temporary directory; the handlers of DRBD do not find them";
      this.#services.log.warn("pacemaker.no-directory", { directory, reason: String(cause), advice });
    }
  }

  async stop(): Promise<void> {
    this.#delayed.close();
    await this.#server?.close();
    this.#server = undefined;
  }

  introduce(resource: ScriptedResource): void {
    this.#resources.delete(resource.name);
    this.#resources.set(resource.name, resource);
    const [oldest = ""] = this.#resources.keys();
    if (this.#resources.size > MAX_RESOURCES) this.#resources.delete(oldest);
  }

  async offer<Result>(run: (directory: string) => Promise<Result>): Promise<Result> {
    if (this.#server !== undefined) return run(this.#server.directory);
    const server = await this.#open(await mkdtemp(join(tmpdir(), "systole-pacemaker-")));
    try {
      return await run(server.directory);
    } finally {
      await server.close();
    }
  }

  #open(directory: string): Promise<ProgramServer> {
    return openProgramServer(directory, [...PROGRAMS.keys()], (call) => this.#answer(call));
  }

  async #answer(call: Call): Promise<Outcome> {
    try {
      return { exitCode: 0, stdout: await this.#run(call), stderr: "" };
    } catch (cause) {
      const { exitCode, message, stdout } =
        cause instanceof Exit ? cause : new Exit(EXIT.error, String(cause));
      if (exitCode === EXIT.unsupported) this.#report(call, message);
      return { exitCode, stdout, stderr: message && `${call.program}: ${message}\n` };
    }
  }

  #run(call: Call): string | Promise<string> {
    if (call.args.includes("--version") || call.args.includes("-$")) return VERSION_TEXT;
    const state = new ClusterState(this.#services, this.#config.fencing, this.#resources, this.#delayed);
    return (PROGRAMS.get(call.program) ?? absent)(call, state);
  }

  /** Only options are quoted, because their values may be secret. */
  #report({ program, args, instance }: Call, reason: string): void {
    const options = args.flatMap((word) => /^--?[A-Za-z][\w-]*/.exec(word) ?? []);
    const command = [program, ...options].join(" ").slice(0, MAX_QUOTED_CHARACTERS);
    const caller = instance === "" ? "a script" : `the agent of ${instance}`;
    const { log, problems, cluster } = this.#services;
    log.error("pacemaker.call-unsupported", { resource: instance, command, reason });
    problems.report(
      `${program} ${instance}`,
      `${caller} has called \`${command}\` on ${cluster.view().node}, and may not work: ${reason}`,
    );
  }
}
