// Tests the output and exit codes of heartbeat's commands.
import { messageCodec } from "@systole/core";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { machine } from "../../../../daemon/src/testkit/real-machine.js";
import { recordingTerminal } from "../../../../daemon/src/testkit/recording-terminal.js";
import { clStatus } from "../../../../plugins/api-heartbeat/src/commands/cl-status.js";
import { runCommandLine } from "../../../../daemon/src/testkit/command-line.js";

const NO_DAEMON = { socket: join(tmpdir(), "systole-no-such-socket") };

it("cl_status reports in heartbeat's words that no daemon runs", async () => {
  const terminal = recordingTerminal();
  expect(await clStatus({ machine, codec: messageCodec }, ["hbstatus"], terminal, NO_DAEMON)).toBe(1);
  expect(terminal.written.out).toBe("Heartbeat is stopped on this machine.\n");
  expect(await clStatus({ machine, codec: messageCodec }, ["listnodes"], terminal, NO_DAEMON)).toBe(1);
  expect(terminal.written.err).toMatch(
    /cl_status: \[\d+\]: ERROR: Cannot signon with heartbeat\n.*ERROR: REASON: hb_api_signon: /,
  );
});

it("cl_status checks its sub-command without a daemon", async () => {
  const terminal = recordingTerminal();
  expect(await clStatus({ machine, codec: messageCodec }, [], terminal, NO_DAEMON)).toBe(0);
  expect(terminal.written.out).toContain("Usage: cl_status <sub-command>");
  expect(await clStatus({ machine, codec: messageCodec }, ["constructor"], terminal, NO_DAEMON)).toBe(11);
  expect(terminal.written.err).toContain("ERROR: constructor: invalid sub-command.\n");
});

it("hb_standby and hb_takeover refuse wrong arguments in heartbeat's words", async () => {
  const terminal = recordingTerminal();
  expect(await runCommandLine(machine, ["compat", "hb_standby", "everything"], terminal)).toBe(1);
  expect(await runCommandLine(machine, ["compat", "hb_takeover", "all", "local"], terminal)).toBe(1);
  expect(terminal.written.out).toBe(
    "hb_standby: wrong resources(everything).\nusage:\nhb_takeover: too many arguments\nusage:\n",
  );
});

it("hb_standby fails if no daemon runs", async () => {
  const nobody = {
    ...machine,
    sockets: { ...machine.sockets, connect: () => machine.sockets.connect({ path: NO_DAEMON.socket }) },
  };
  expect(await runCommandLine(nobody, ["compat", "hb_standby"], recordingTerminal())).toBe(102);
});

it("the commands for nodes refuse wrong arguments in heartbeat's words, without a daemon", async () => {
  const terminal = recordingTerminal();
  expect(await runCommandLine(machine, ["compat", "hb_addnode"], terminal)).toBe(1);
  expect(await runCommandLine(machine, ["compat", "hb_delnode", "--help"], terminal)).toBe(1);
  expect(await runCommandLine(machine, ["compat", "hb_setweight", "third"], terminal)).toBe(1);
  expect(terminal.written.out).toBe(
    "usage: hb_addnode <node> <node> ...\nusage: hb_delnode <node> <node> ...\nusage: hb_setweight <node> <weight>\n",
  );
  expect(await runCommandLine(machine, ["compat", "hb_setweight", "third", "heavy"], terminal)).toBe(1);
  expect(terminal.written.err).toBe(
    'hb_setweight: "heavy" is not a weight; write a whole number, e.g. 100\n',
  );
});

it("other commands are refused", async () => {
  expect(await runCommandLine(machine, ["compat", "rm", "-rf"], recordingTerminal())).toBe(64);
});
