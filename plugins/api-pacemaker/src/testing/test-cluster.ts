// Test fixture: the programs beside a cluster in memory. `db` is promoted on alpha and runs on bravo, `web` runs on bravo, and charlie is lost.
import { execFile } from "node:child_process";
import type {
  ClusterRecord,
  GroupView,
  NodeView,
  OperatorRequest,
  ProcessRequest,
  ProcessResult,
  RecordedWish,
} from "@systole/sdk";
import {
  MemoryAttributes,
  MemoryClusterAccess,
  MemoryNodeProblems,
  RecordingLogger,
  VirtualClock,
} from "@systole/sdk/testkit";
import { PacemakerPrograms } from "../pacemaker-programs.js";

const node = (name: string, state: NodeView["state"]) => ({ name, kind: "normal", state }) as NodeView;

function group(name: string, resource: string, home: string, more: Partial<GroupView>): GroupView {
  const state = more.state ?? "started";
  const resources = [{ name: resource, agent: "ocf", state }];
  return { key: name, home, owner: home, state, epoch: 1, why: "", resources, ...more };
}

const copy = (home: string, more: Partial<GroupView>): GroupView =>
  group(`data@${home}`, "db", home, { copyOf: "data", promotable: true, ...more });

/** Records bans at once. */
class RecordingCluster extends MemoryClusterAccess {
  override request(request: OperatorRequest): ReturnType<MemoryClusterAccess["request"]> {
    if (request.kind === "record" && "wish" in request.change) {
      const { kind, wish } = request.change;
      const others = (this.situation.record?.wishes ?? []).filter(({ node }) => node !== wish.node);
      this.setWishes(kind === "wish" ? [...others, wish] : others);
    }
    return super.request(request);
  }

  setWishes(wishes: readonly RecordedWish[]): void {
    const version = (this.situation.record?.version ?? 0) + 1;
    this.situation = { ...this.situation, record: { version, wishes, modes: {} } as ClusterRecord };
  }
}

export class TestCluster {
  readonly cluster = new RecordingCluster();
  readonly attributes = new MemoryAttributes();
  readonly problems = new MemoryNodeProblems();
  readonly clock = new VirtualClock();
  readonly log = new RecordingLogger();
  readonly programs: PacemakerPrograms;

  constructor(directory?: string) {
    this.programs = new PacemakerPrograms({ fencing: true, ...(directory && { directory }) }, this);
    this.cluster.situation = {
      node: "alpha",
      nodes: [node("alpha", "active"), node("bravo", "active"), node("charlie", "dead")],
      coordinator: "alpha",
      stable: true,
      why: "",
      attributes: this.attributes.view(),
      groups: [
        copy("alpha", { runsAs: "promoted" }),
        copy("bravo", { runsAs: "started", failures: [{ node: "bravo", count: 2, exhausted: false }] }),
        copy("charlie", { state: "stopped", owner: undefined }),
        group("front", "web", "bravo", {}),
        group("spare", "idle", "bravo", { state: "stopped", owner: undefined }),
      ],
    };
    const meta = { "clone-max": "3", notify: "true" };
    const parameters = { drbd_resource: "r0" };
    this.programs.introduce({ name: "db", instance: "db", agent: "ocf:linbit:drbd", parameters, meta });
    for (const name of ["web", "idle"])
      this.programs.introduce({
        name,
        instance: name,
        agent: "ocf:heartbeat:Dummy",
        parameters: {},
        meta: {},
      });
  }

  /** Runs a command line as the agent of `db` would. */
  run(line: string, env: ProcessRequest["env"] = {}): Promise<ShellResult> {
    return this.programs.offer((directory) => shell(line, { PATH: `${directory}:${SYSTEM_PATH}`, ...env }));
  }
}

export type ShellResult = Pick<ProcessResult, "exitCode" | "stdout" | "stderr">;

const SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";

export function shell(line: string, env: ProcessRequest["env"]): Promise<ShellResult> {
  const options = { env: { PATH: SYSTEM_PATH, OCF_RESOURCE_INSTANCE: "db", ...env }, timeout: 20_000 };
  return new Promise((resolve) => {
    // With a socket as its input, bash would read the user's start-up file.
    const child = execFile("/bin/bash", ["--norc", "-c", line], options, (_error, stdout, stderr) =>
      resolve({ exitCode: child.exitCode, stdout, stderr }),
    );
  });
}

/** A constraint as the handlers of DRBD write it. */
export function constraint(id: string, ...allowed: readonly string[]): string {
  const expressions = allowed.map(
    (name) => `<expression attribute="#uname" operation="ne" value="${name}" id="${id}-${name}"/>`,
  );
  const rule = `<rule role="Master" score="-INFINITY" id="${id}-rule">${expressions.join("")}</rule>`;
  return `<rsc_location rsc="data-clone" id="${id}">${rule}</rsc_location>`;
}
