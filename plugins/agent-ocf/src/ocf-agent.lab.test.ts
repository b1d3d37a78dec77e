// Tests the environment that OCF agents get, and how their exit codes and output are translated.
import { existsSync } from "node:fs";
import { chmod, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import type { OperationResult } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { OcfAgent } from "./ocf-agent.js";
import {
  canIsolate,
  hasPackage,
  METADATA,
  openOcfDirectory,
  type OcfDirectory,
  testServices,
} from "./testing/ocf-directory.js";

const live = (): AbortSignal => new AbortController().signal;
const reasonOf = (result: OperationResult): string => (result.ok ? "" : result.reason);

let ocf: OcfDirectory;
let agent: OcfAgent;

beforeEach(async () => {
  ocf = await openOcfDirectory();
  agent = new OcfAgent(ocf.config, testServices(new NodeProcesses()));
});
afterEach(() => ocf.close());

describe("the environment", () => {
  beforeEach(() =>
    ocf.write("Env", `case $1 in ${METADATA} *) env | grep -E '^(OCF|HA)_' > "$HERE/$1.env" ;; esac`),
  );
  const variables = async (action: string): Promise<Map<string, string>> => {
    const lines = (await readFile(join(ocf.directory, `${action}.env`), "utf8")).trim().split("\n");
    return new Map(
      lines.map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
    );
  };

  it("has the variables of OCF 1.1 and of Pacemaker", async () => {
    await agent.start(ocf.resource("Env", { file: "/a b;c", OCF_CHECK_LEVEL: "10" }), live());
    const atStart = await variables("start");
    expect(Object.fromEntries(atStart)).toMatchObject({
      OCF_ROOT: ocf.directory,
      OCF_RA_VERSION_MAJOR: "1",
      OCF_RA_VERSION_MINOR: "1",
      OCF_RESOURCE_PROVIDER: "fixture",
      OCF_RESOURCE_TYPE: "Env",
      OCF_RESKEY_file: "/a b;c",
      OCF_RESKEY_CRM_meta_name: "start",
      OCF_RESKEY_CRM_meta_timeout: "60000",
      OCF_RESKEY_CRM_meta_interval: "0",
      HA_RSCTMP: join(ocf.directory, "tmp"),
      HA_LOGD: "no",
    });
    expect(atStart.get("OCF_RESOURCE_INSTANCE")).toMatch(/^Env-[0-9a-f]{8}$/);
    expect(atStart.has("OCF_CHECK_LEVEL")).toBe(false);
    expect((await stat(join(ocf.directory, "tmp"))).isDirectory()).toBe(true);
  });

  it("has the time limit of the operation, which a virtual machine needs to shut down", async () => {
    const resource = ocf.resource("Env");
    await agent.start(resource, live(), { withinMs: 90_000 });
    await agent.status(resource, live(), { withinMs: 7000 });
    await agent.stop(resource, live(), { withinMs: 300_000 });
    const times = ["start", "monitor", "stop"].map(async (action) =>
      (await variables(action)).get("OCF_RESKEY_CRM_meta_timeout"),
    );
    expect(await Promise.all(times)).toEqual(["90000", "7000", "300000"]);
  });

  it("has an interval only for a regular monitor, and the check level for every monitor", async () => {
    const resource = ocf.resource("Env", { OCF_CHECK_LEVEL: "10" });
    await agent.status(resource, live());
    expect((await variables("monitor")).get("OCF_RESKEY_CRM_meta_interval")).toBe("0");
    await agent.status(resource, live(), { monitor: { everyMs: 7000 } });
    const recurring = await variables("monitor");
    expect(recurring.get("OCF_RESKEY_CRM_meta_interval")).toBe("7000");
    expect(recurring.get("OCF_CHECK_LEVEL")).toBe("10");
  });
});

describe("the exit code", () => {
  /** Runs an agent that ends every action with this exit code. */
  const resultOf = async (action: "start" | "stop" | "status", code: number): Promise<OperationResult> => {
    await ocf.write("Code", `case $1 in ${METADATA} *) exit ${code} ;; esac`);
    return agent[action](ocf.resource("Code"), live());
  };
  const failure = (kind: string) => ({ ok: false, kind });
  const state = (name: string) => ({ ok: true, state: name });

  it.each([
    [0, state("running")],
    [1, failure("error")],
    [2, failure("not-here")],
    [3, failure("error")],
    [4, failure("not-here")],
    [5, failure("not-here")],
    [6, failure("not-here")],
    [7, failure("error")],
    [8, failure("error")],
    [9, failure("error")],
    [190, failure("error")],
    [193, failure("error")],
    [195, failure("not-here")],
    [198, failure("timeout")],
    [77, failure("error")],
  ])("%i after a start", async (code, expected) => {
    expect(await resultOf("start", code)).toMatchObject(expected);
  });

  it.each([
    [0, state("running")],
    [1, state("failed")],
    [2, failure("not-here")],
    [3, failure("error")],
    [4, failure("not-here")],
    [5, state("stopped")],
    [6, failure("not-here")],
    [7, state("stopped")],
    [8, state("failed")],
    [9, state("failed")],
    [189, state("failed")],
    [190, state("running")],
    [191, state("failed")],
    [198, failure("timeout")],
    [77, state("failed")],
  ])("%i after a monitor", async (code, expected) => {
    expect(await resultOf("status", code)).toMatchObject(expected);
  });

  it.each([
    [0, state("stopped")],
    [1, failure("error")],
    [2, state("stopped")],
    [5, state("stopped")],
    [6, state("stopped")],
    [7, state("stopped")],
    [8, failure("error")],
    [198, failure("timeout")],
  ])("%i after a stop", async (code, expected) => {
    expect(await resultOf("stop", code)).toMatchObject(expected);
  });

  it("for 'not installed' is a failure if the resource was started on this node", async () => {
    await resultOf("start", 0);
    expect(await resultOf("status", 5)).toMatchObject(failure("not-here"));
    expect(await resultOf("stop", 5)).toMatchObject(failure("error"));
  });

  it("for 'configured wrongly' is a failed stop if a check has found the resource running", async () => {
    await resultOf("status", 0);
    expect(await resultOf("stop", 6)).toMatchObject(failure("error"));
  });

  it("is reported with the agent's own reason, or else with its last lines of output", async () => {
    await ocf.write(
      "Reason",
      `case $1 in ${METADATA} start) echo noise >&2; echo "ocf-exit-reason:the disk is full" >&2; exit 1 ;; stop) echo quiet; echo "it burns" >&2; exit 1 ;; esac`,
    );
    const resource = ocf.resource("Reason");
    expect(reasonOf(await agent.start(resource, live()))).toBe(
      "ocf:fixture:Reason start: failed (exited with 1): the disk is full",
    );
    expect(reasonOf(await agent.stop(resource, live()))).toBe(
      "ocf:fixture:Reason stop: failed (exited with 1): quiet | it burns",
    );
  });
});

describe("an agent that cannot be run on this node", () => {
  it.each([
    [["fixture", "Nothing"], "there is no agent"],
    [["fixture"], "does not name an OCF agent"],
    [["..", "x"], "does not name an OCF agent"],
    [["fixture", "../../etc/passwd"], "does not name an OCF agent"],
  ])("is refused when its name is %j", async (args, reason) => {
    const resource = { name: "x", args, parameters: {} };
    expect(await agent.start(resource, live())).toMatchObject({
      ok: false,
      kind: "not-here",
      reason: expect.stringContaining(reason),
    });
    expect(await agent.validate(resource, live())).toEqual([expect.stringContaining(reason)]);
    expect(await agent.stop(resource, live())).toEqual({ ok: true, state: "stopped" });
  });

  it("is run with no action but meta-data once it is refused, and counts as stopped", async () => {
    await ocf.write("Refused", `case $1 in ${METADATA} *) echo "$1" >> "$HERE/ran" ;; esac`);
    const resource = { ...ocf.resource("Refused", { file: "x" }), promotable: { copies: 2, promoted: 1 } };
    for (const action of ["start", "promote", "demote", "notify", "reload"] as const)
      expect(await agent[action](resource, live())).toMatchObject({ ok: false, kind: "not-here" });
    for (const action of ["status", "stop"] as const)
      expect(await agent[action](resource, live())).toEqual({ ok: true, state: "stopped" });
    expect(await agent.validate(resource, live())).toEqual([expect.stringMatching(/promoted|programs/)]);
    expect(existsSync(join(ocf.directory, "ran"))).toBe(false);
  });

  it("is refused when it is not executable, or when its interpreter is missing", async () => {
    await ocf.write("Plain", "");
    await chmod(join(ocf.directory, "resource.d/fixture/Plain"), 0o644);
    expect(reasonOf(await agent.start(ocf.resource("Plain"), live()))).toContain("chmod +x");
    const path = join(ocf.directory, "resource.d/fixture/Odd");
    await writeFile(path, "#!/no/such/interpreter\n", { mode: 0o755 });
    expect(await agent.start(ocf.resource("Odd"), live())).toMatchObject({ ok: false, kind: "not-here" });
  });

  it("gets only a warning when it offers a promotion, and nothing else is known of it", async () => {
    const description =
      '<resource-agent name="New"><actions><action name="promote"/></actions></resource-agent>';
    await ocf.write("New", `case $1 in meta-data) echo '${description}' ;; esac`);
    expect(await agent.validate(ocf.resource("New"), live())).toEqual([]);
    expect(await agent.remarks(ocf.resource("New"), live())).toContainEqual(
      expect.stringContaining("promotable"),
    );
  });

  it.runIf(hasPackage)("is refused when it is useful only with promotion, which pgsql is not", async () => {
    const stateful = ocf.packaged("Stateful");
    const reason = expect.stringContaining("make its group promotable") as string;
    expect(await agent.start(stateful, live())).toMatchObject({ ok: false, kind: "not-here", reason });
    expect(await agent.validate(stateful, live())).toContainEqual(reason);
    const problems = await agent.validate(ocf.packaged("pgsql"), live());
    expect(problems.filter((problem) => problem.includes("promote"))).toEqual([]);
  });
});

describe.runIf(canIsolate)("validate", () => {
  it("lets the agent write, and discards all that it has written", async () => {
    await writeFile(join(ocf.directory, "kept"), "as it was");
    const writes = 'echo more >> "$HERE/kept" && mkdir "$HERE/$1" && touch "$HA_RSCTMP/$1" || exit 4';
    await ocf.write("Writer", `${writes}; case $1 in ${METADATA} *) grep more "$HERE/kept"; exit 6 ;; esac`);
    expect(await agent.validate(ocf.resource("Writer", { file: "x" }), live())).toEqual([
      "ocf:fixture:Writer validate-all: the resource is configured wrongly (exited with 6): as it wasmore",
    ]);
    expect(await readFile(join(ocf.directory, "kept"), "utf8")).toBe("as it was");
    expect(
      ["meta-data", "validate-all", "tmp"].filter((name) => existsSync(join(ocf.directory, name))),
    ).toEqual([]);
    expect(await agent.remarks(ocf.resource("Writer"), live())).toEqual([]);
  });

  it("does not ask the agent if its writes cannot be discarded, and says so", async () => {
    await ocf.write("Writer", `case $1 in meta-data) echo '<resource-agent/>' ;; *) : > "$HERE/ran" ;; esac`);
    const environment = { ...ocf.config.environment, PATH: "/without/unshare" };
    const limited = new OcfAgent({ ...ocf.config, environment }, testServices(new NodeProcesses()));
    expect(await limited.validate(ocf.resource("Writer"), live())).toEqual([]);
    expect(existsSync(join(ocf.directory, "ran"))).toBe(false);
    expect(await limited.remarks(ocf.resource("Writer"), live())).toEqual([
      expect.stringContaining("unshare"),
    ]);
  });

  it("names unknown and missing parameters, and the agent's own reason", async () => {
    await ocf.write(
      "Strict",
      `case $1 in ${METADATA} validate-all) echo "ocf-exit-reason:no such file" >&2; exit 5 ;; esac`,
    );
    expect(await agent.validate(ocf.resource("Strict", { fiel: "x" }), live())).toEqual([
      "the agent has no parameter fiel; it has file",
      "the parameter file is required (A file)",
      "ocf:fixture:Strict validate-all: required software is not installed (exited with 5): no such file",
    ]);
  });

  it("finds no problem if the agent does not support validate-all", async () => {
    await ocf.write("Silent", `case $1 in ${METADATA} *) exit 3 ;; esac`);
    expect(await agent.validate(ocf.resource("Silent", { file: "x" }), live())).toEqual([]);
  });
});

it("a parameter with a secret name is hidden in the agent's output and in the log", async () => {
  await ocf.write(
    "Loud",
    `case $1 in ${METADATA} *) echo "$OCF_RESKEY_passwd $OCF_RESKEY_file"; false ;; esac`,
  );
  const services = testServices(new NodeProcesses());
  const resource = ocf.resource("Loud", { passwd: "sesame", file: "plain" });
  expect(reasonOf(await new OcfAgent(ocf.config, services).start(resource, live()))).toContain("*** plain");
  expect(JSON.stringify(services.log.entries)).toContain('"said":"*** plain"');
});

describe("a parameter from a file", () => {
  let file: string;
  const secretResource = () => ({ ...ocf.resource("Secret"), parameterFiles: { file } });
  const given = (): Promise<string> => readFile(join(ocf.directory, "given"), "utf8");
  beforeEach(async () => {
    file = join(ocf.directory, "password");
    await writeFile(file, "sesame\n", { mode: 0o600 });
    const body = 'printf %s "$OCF_RESKEY_file" | tee "$HERE/given"; [ $1 != promote ]';
    await ocf.write("Secret", `case $1 in ${METADATA} *) ${body} ;; esac`);
  });

  it("is read for each action, and hidden in the agent's output", async () => {
    expect(await agent.validate(secretResource(), live())).toEqual([]);
    await agent.start(secretResource(), live());
    expect(await given()).toBe("sesame");
    await writeFile(file, "changed");
    expect(reasonOf(await agent.promote(secretResource(), live()))).toMatch(/: \*\*\*$/);
    expect(await given()).toBe("changed");
  });

  it("that others can read prevents a start", async () => {
    await chmod(file, 0o644);
    expect(reasonOf(await agent.start(secretResource(), live()))).toContain("chmod 0600");
  });

  it("that has gone prevents neither a check nor a stop", async () => {
    await agent.start(secretResource(), live());
    await rm(file);
    expect(await agent.status(secretResource(), live())).toEqual({ ok: true, state: "running" });
    expect(await agent.stop(secretResource(), live())).toEqual({ ok: true, state: "stopped" });
    expect(await given()).toBe("sesame");
  });
});

describe("a reload", () => {
  const parameters =
    '<parameter name="a" unique="1"/><parameter name="b"/><parameter name="c" reloadable="1"/>';

  it.each([
    ["1.0", ["reload"], ["b", "c"], "reload"],
    ["1.1", ["reload", "reload-agent"], ["c"], "reload-agent"],
    ["1.1", ["reload"], [], undefined],
    ["1.0", [], [], undefined],
  ])("of OCF %s with the actions %j applies %j", async (version, actions, reloadable, action) => {
    const offered = actions.map((name) => `<action name="${name}"/>`).join("");
    const text = `<version>${version}</version><parameters>${parameters}</parameters><actions>${offered}</actions>`;
    await ocf.write(
      "R",
      `[ $1 = meta-data ] && echo '<resource-agent>${text}</resource-agent>' || printf $1 > "$HERE/ran"`,
    );
    const can = (changed: Record<string, string>) =>
      agent.canReload(ocf.resource("R"), ocf.resource("R", changed), live());
    const names = ["a", "b", "c", "unknown"];
    const answers = await Promise.all(names.map((name) => can({ [name]: "1" })));
    expect(names.filter((_name, at) => answers[at])).toEqual(reloadable);
    expect(await can({ a: "1", c: "1" })).toBe(false);
    if (action === undefined) return;
    expect(await agent.reload(ocf.resource("R"), live())).toEqual({ ok: true, state: "running" });
    expect(await readFile(join(ocf.directory, "ran"), "utf8")).toBe(action);
  });
});
