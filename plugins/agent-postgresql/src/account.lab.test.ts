// What the account of a server can make root do, with a real account and real files. Shell scripts stand for PostgreSQL's programs.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { everyProcess, isAlive, processAt } from "@systole/sdk/node";
import { RecordingLogger } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { accessSettings, prepareAccess, refreshCopies, removeAccess } from "./access.js";
import { Archive } from "./archive.js";
import { writeRole } from "./auto-conf.js";
import { kept } from "./data-directory.js";
import { identityOf } from "./identity.js";
import { canTakeFromBoot, setStartedAtBoot } from "./debian.js";
import { Installation, pathsOf } from "./installation.js";
import { postgresqlAgent } from "./postgresql-agent.js";
import { findPostmaster, launch, type Postmaster, shutDown } from "./postmaster.js";
import { makeRoom, type Plan, planRoom } from "./room.js";
import { Session } from "./session.js";
import { preparePassword } from "./settings.js";

const { signal } = new AbortController();
const POSTGRES = `case $2 in
hba_file) echo "$4/pg_hba.conf";; ident_file) echo "$4/pg_ident.conf";; archive_mode) echo on;; archive_command) echo 'echo "$NOTE" >archived';;
*) echo "$NOTE" >"$HOME/started";; esac`;

let root: string;
let here: Installation;

const shell = (script: string, ...before: readonly string[]): string =>
  execFileSync("env", [...before, "sh", "-ec", script], { cwd: root, encoding: "utf8" }).trim();
const asAccount = (script: string): string => shell(script, "setpriv", "--reuid=nobody", "--clear-groups");

function installation(
  parameters: Readonly<Record<string, string>> = {},
  password = `${root}/secret`,
): Installation {
  const usual = {
    data: `${root}/own/data`,
    config: `${root}/own`,
    log: `${root}/own/log`,
    programs: `${root}/bin`,
    user: "nobody",
  };
  const paths = pathsOf({ parameters: { ...usual, ...parameters }, parameterFiles: { password } });
  return new Installation(paths, {
    processes: new NodeProcesses(),
    clock: new NodeClock(),
    log: new RecordingLogger(),
  });
}

describe.runIf(process.getuid?.() === 0 && fs.statSync("/").uid === 0)("the account of a server", () => {
  beforeEach(async () => {
    root = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/systole-account-`));
    shell(
      `chmod 755 .; install -d bin; install -d -m 700 private; install -d -o nobody own own/data; echo "of root" >secret; chmod 600 secret`,
    );
    fs.writeFileSync(`${root}/bin/postgres`, `#!/bin/sh\n${POSTGRES}`, { mode: 0o755 });
    here = installation();
    await preparePassword(here);
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("sets variables for its server and its archive command, and for no program of root", async () => {
    asAccount(`cd own; mkdir -p bin data/pg_wal/archive_status; touch data/pg_wal/archive_status/1.ready
      for name in sh setpriv setsid; do printf '#!/bin/sh\\necho $0 >>%s/ran' $PWD >bin/$name; chmod +x bin/$name; done
      printf '%s\\n' "PATH = '$PWD/bin'" "HOME = $PWD" "NOTE = 'it's \\$a'" >environment`);
    here = installation({ cluster: "15/main" });
    here.account.provideDirectory = async () => undefined;
    await expect(launch(here, {}, "db", signal)).rejects.toThrow("does not start");
    await new Archive(here).flush(signal);
    expect(shell("cat own/started own/data/archived")).toBe("it's $a\nit's $a");
    expect(fs.existsSync(`${root}/own/ran`)).toBe(false);
  });

  it("has an hba_file elsewhere kept equal, if that is its own", async () => {
    shell("mkdir elsewhere; touch elsewhere/pg_hba.conf");
    fs.writeFileSync(`${root}/bin/postgres`, `#!/bin/sh\necho ${root}/elsewhere/pg_hba.conf`);
    const agent = postgresqlAgent({ ...here.host, processes: new NodeProcesses() });
    const { data, config, programs, user, passwordFile: password } = here.paths;
    const parameters = { data, config, programs, user };
    const needs = () =>
      agent.needs?.({ name: "db", args: [], parameters, parameterFiles: { password } }, signal);
    expect((await needs())?.configuration).toEqual([config]);
    shell("chown nobody elsewhere/pg_hba.conf");
    expect((await needs())?.configuration).toContain(`${root}/elsewhere/pg_hba.conf`);
  });

  it("gets nothing of root's files through links", async () => {
    asAccount(
      "ln -s ../secret own/pg_ident.conf; ln -s ../../secret own/data/postgresql.auto.conf; ln -s ../secret own/password",
    );
    await prepareAccess(here, signal);
    await expect(writeRole(here, {})).rejects.toThrow("may not read");
    asAccount("rm own/data.systole/pgpass");
    await expect(preparePassword(installation({}, `${root}/own/password`))).rejects.toThrow("may not read");
    asAccount("mv own/data.systole own/former; ln -s ../private own/data.systole");
    await expect(preparePassword(here)).rejects.toThrow("may not change");
    expect(shell("grep -rl 'of root' .; stat -c %U secret private; ls private")).toBe("./secret\nroot\nroot");
  });

  it("may keep the password in a file of its own", async () => {
    asAccount("umask 077; echo mine >own/password");
    await preparePassword(installation({}, `${root}/own/password`));
    expect(shell("cat own/data.systole/pgpass")).toMatch(/:mine$/);
  });

  it("starts its server with a copy of root's pg_hba.conf, which follows that file", async () => {
    shell("echo 'local all @admins peer' >own/pg_hba.conf");
    await prepareAccess(here, signal);
    const copy = `${root}/own/data.systole/hba_file.conf`;
    expect(await accessSettings(here)).toEqual([["hba_file", copy]]);
    expect(shell(`cat ${copy}`)).toMatch(new RegExp(`map=systole[^]*local all @"${root}/own/"admins peer$`));
    expect(shell("stat -c %U own/pg_hba.conf; cat own/pg_hba.conf")).toBe("root\nlocal all @admins peer");
    shell("echo 'local all all reject' >own/pg_hba.conf");
    expect([await refreshCopies(here), await refreshCopies(here)]).toEqual([true, false]);
    expect(shell(`cat ${copy}`)).toMatch(/all reject$/);
    shell("chown nobody own/pg_hba.conf");
    await prepareAccess(here, signal);
    expect(await accessSettings(here)).toEqual([]);
  });

  it("edits its own file in a directory of root, and leaves root's start.conf to the operator", async () => {
    shell("echo rule >pg_hba.conf; chown nobody pg_hba.conf; echo auto >start.conf");
    here = installation({ config: root, cluster: "15/main" });
    await prepareAccess(here, signal);
    expect(shell("cat pg_hba.conf")).toContain("map=systole");
    expect(await removeAccess(here, signal)).toEqual([]);
    expect(await setStartedAtBoot(here, false, signal)).toContain("Write `manual`");
    expect([await canTakeFromBoot(here), shell("cat pg_hba.conf start.conf")]).toEqual([false, "rule\nauto"]);
  });

  it.each(["data", "own/15/data"])(
    "gets new directories beside %s, in a directory of root, and keeps its data there",
    async (data) => {
      shell(
        `mkdir -p ${data}/global ${data}/base/16384; echo 12345678 >${data}/global/pg_control; chown -R nobody ${data}`,
      );
      here = installation({ data: `${root}/${data}` });
      await preparePassword(here);
      const fates = await makeRoom(
        here,
        (await planRoom(here, { bytes: 1, tablespaces: {}, subdirectory: "" }, false, signal)) as Plan,
        signal,
      );
      const keptIn = `${(await kept(here, "data")).join()}${root}/${data}`;
      expect(fates).toEqual([{ keptIn }]);
      expect(shell(`ls ${data}; ls ${keptIn}; rmdir ${data}`)).toBe("base\nglobal");
      await makeRoom(
        here,
        (await planRoom(here, { bytes: 1, tablespaces: {}, subdirectory: "" }, false, signal)) as Plan,
        signal,
      );
      expect(shell(`stat -c '%U %a' ${data}`)).toBe("nobody 700");
    },
  );

  it("gets no directory behind its own link, and none that root has already", async () => {
    asAccount("ln -s ../bin own/15");
    await expect(preparePassword(installation({ data: `${root}/own/15/data` }))).rejects.toThrow(
      "may not make",
    );
    await expect(identityOf(installation({ data: `${root}/private` }))).rejects.toThrow("may not read");
    await here.account.provideDirectory(`${root}/private`, 0o700);
    expect(shell("ls bin; stat -c %U private")).toBe("postgres\nroot");
  });

  it("has no process of root taken for its server", async () => {
    const other = spawn("sleep", ["60"], { argv0: "postgres", cwd: `${root}/own/data` });
    onTestFinished(() => void other.kill());
    await once(other, "spawn");
    const identity = processAt(other.pid ?? 0, () => true);
    asAccount(`echo ${other.pid} >own/data/postmaster.pid`);
    expect(await findPostmaster(here)).toBeUndefined();
    await shutDown(here, true, signal);
    await here.account.kill(other.pid ?? Number.NaN, "SIGKILL");
    expect(identity && isAlive(identity)).toBe(true);
  });

  it("leads root to no socket of another account, and gets no password from root", async () => {
    let received = "";
    const server = createServer((socket) => {
      socket.on("data", (bytes) => (received += String(bytes)));
      // AuthenticationCleartextPassword
      socket.end(Buffer.from([0x52, 0, 0, 0, 8, 0, 0, 0, 3]));
    });
    await once(server.listen(`${root}/socket`), "listening");
    process.env["PGPASSWORD"] = "of root";
    onTestFinished(() => void (server.close(), delete process.env["PGPASSWORD"]));
    asAccount("ln -s ../socket own/.s.PGSQL.1");
    const postmaster = { pid: 1, port: 1, socketDirectory: `${root}/own` } as Postmaster;
    const ask = (): Promise<unknown> => new Session(here).rows(postmaster, "select", signal);
    await expect(ask()).rejects.toThrow("not a socket of the account");
    expect(received).toBe("");
    shell("chown nobody socket");
    await expect(ask()).rejects.toThrow("PostgreSQL answers");
    await expect.poll(() => received).toContain("systole");
    expect(received).not.toContain("of root");
  });

  it("holds the agent up with no pipe, and with no signal to its child", async () => {
    asAccount("mkfifo own/data/postmaster.pid");
    for (const name of ["SIGSTOP", "SIGKILL"] as const) {
      const children = (await everyProcess(([title]) => title === "systole files")).filter(
        ({ parent }) => parent === process.pid,
      );
      expect(children).not.toEqual([]);
      for (const { pid } of children) process.kill(pid, name);
      expect(await findPostmaster(here)).toBeUndefined();
      expect(await here.account.exists(root)).toBe(true);
    }
  });

  it("has no server if it does not exist", async () => {
    here = installation({ user: "systole-no-such-account" });
    expect([await findPostmaster(here), await identityOf(here)]).toEqual([undefined, undefined]);
  });
});
