// A server's life as the agent sees it, with real processes. A shell script stands for PostgreSQL.
import * as fs from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import { RecordingLogger } from "@systole/sdk/testkit";
import { expect, it, onTestFinished } from "vitest";
import { Installation, pathsOf } from "./installation.js";
import { findPostmaster } from "./postmaster.js";
import { Server } from "./server.js";

const { signal } = new AbortController();
const POSTGRES = `#!/bin/bash
[ "$1" = -D ] || { [[ $2 = *_file ]] && echo "$4/$2"; exit 0; }
cd "$2"; echo "LOG:  starting PostgreSQL 15"
[ -e broken ] && { echo "FATAL:  no huge pages"; exit 1; }
echo 'FATAL:  database "typo" does not exist'
exec -a postgres ${process.execPath} -e '
  const server = net.createServer().listen(0, "0.0.0.0", () =>
    fs.writeFileSync("postmaster.pid", [process.pid, "", "", server.address().port, ".", "", "", "ready"].join("\\n")));
  setTimeout(process.exit, 30000)' -- "$@"`;

it("names the cause of a failed start, although the server before it was open", async () => {
  const root = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/systole-server-`));
  const data = `${root}/data`;
  fs.mkdirSync(data);
  for (const name of ["hba_file", "ident_file"]) fs.writeFileSync(`${data}/${name}`, "");
  fs.writeFileSync(`${root}/postgres`, POSTGRES, { mode: 0o755 });
  fs.writeFileSync(`${root}/pg_controldata`, "#!/bin/sh", { mode: 0o755 });
  fs.writeFileSync(`${root}/secret`, "secret", { mode: 0o600 });
  const parameters = { data, config: data, log: `${root}/log`, programs: root, user: userInfo().username };
  const here = new Installation(pathsOf({ parameters, parameterFiles: { password: `${root}/secret` } }), {
    processes: new NodeProcesses(),
    clock: new NodeClock(),
    log: new RecordingLogger(),
  });
  const server = new Server(here, "db");
  onTestFinished(() => server.stop(false, signal).finally(() => fs.rmSync(root, { recursive: true })));
  const reason = async () => (await server.observer.inspect(signal)).reason;

  await server.start(undefined, signal);
  await expect.poll(async () => (await findPostmaster(here))?.isOpen).toBe(true);
  await reason();
  await server.stop(true, signal);
  expect(await reason()).toContain("shows no cause");

  fs.writeFileSync(`${data}/broken`, "");
  await expect(server.start(undefined, signal)).rejects.toThrow("no huge pages");
  expect(await reason()).toContain("no huge pages");
});
