import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { RecordingLogger } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { confirmersIn, standbyNames, writeRole } from "./auto-conf.js";
import { Installation, pathsOf } from "./installation.js";
import { connectionTo } from "./settings.js";

const parameterFiles = { password: "/etc/ha.d/postgresql.password" };

it("derives the paths of a cluster of Debian, and lets each be replaced", () => {
  expect(pathsOf({ parameters: { cluster: "15/main", data: "/srv/pg/" }, parameterFiles })).toMatchObject({
    data: "/srv/pg",
    work: "/srv/pg.systole",
    config: "/etc/postgresql/15/main",
    programs: "/usr/lib/postgresql/15/bin",
    log: "/var/log/postgresql/postgresql-15-main.log",
  });
});

it.each([
  [{ cluster: "main" }, "a version and a name"],
  [{ data: "/srv/pg" }, "programs is missing"],
  [{ data: "pg", programs: "/usr/bin" }, "absolute path"],
  [{ clustr: "15/main" }, 'did you mean "cluster"'],
])("names the mistake in %j", (parameters, words) => {
  expect(() => pathsOf({ parameters, parameterFiles })).toThrow(words);
});

it("takes only its own list of standbys for confirmers", () => {
  for (const confirmers of [
    { nodes: [], count: 0 },
    { nodes: ["db-1.example", "first"], count: 2 },
  ])
    expect(confirmersIn(standbyNames(confirmers))).toEqual(confirmers);
  for (const other of ["*", "ANY 1 (*)", 'FIRST 1 ("bravo")', 'ANY 1 ("bravo", charlie)'])
    expect(confirmersIn(other)).toBeUndefined();
});

it("replaces the settings of the role, and keeps the operator's", async () => {
  const data = await mkdtemp(join(tmpdir(), "systole-it's-"));
  onTestFinished(() => rm(data, { recursive: true }));
  const paths = pathsOf({
    parameters: { data, programs: "/usr/bin", user: userInfo().username },
    parameterFiles,
  });
  const here = new Installation(paths, {
    processes: new NodeProcesses(),
    clock: new NodeClock(),
    log: new RecordingLogger(),
  });
  const file = join(data, "postgresql.auto.conf");
  await writeFile(
    file,
    "work_mem = '8MB'\n  Primary_Conninfo='host=old'\nrecovery_target_time = 'now'\nfsync = on",
  );
  const role = { primary_conninfo: connectionTo({ addresses: ["::1"], port: "5432" }, paths, "bravo") };
  expect([await writeRole(here, role), await writeRole(here, role)]).toEqual([true, false]);
  expect(await readFile(file, "utf8")).toMatch(
    /^work_mem = '8MB'\nfsync = on\nprimary_conninfo = 'host=''::1'' .*systole-it\\\\''s-.*'\n$/,
  );
});
