// The daemon of the active node is killed, stopped, or busy for longer than deadtime.
import { pause } from "../../../lab-kit/wait.js";
import { BUSY_FILE } from "../rig.js";
import { SERVES_AT_HOME, TAKEN_OVER, type Promised, type Row, type Scenario } from "../row.js";
import type { SetUpId } from "../set-up.js";

const EVERYWHERE: readonly SetUpId[] = ["plain", "lease", "ping", "fenced", "heartbeat", "keepalived"];
const STOPPED_MS = 9000;
/** Several times deadtime, so that the other node has noticed. */
const NOTICED_MS = 5000;
const AWAKE_MS = 2000;

/** A daemon that stands still does nothing itself: its guard, the kernel or a power switch acts. */
function whenStopped(setUp: SetUpId): Promised {
  return setUp === "fenced" ? TAKEN_OVER : SERVES_AT_HOME;
}

const killed: Row = {
  id: "kill-9",
  title: "kill -9 of the active daemon",
  perform: async ({ lab }) => {
    await lab.inject({ kind: "kill", node: "master" });
    await pause(NOTICED_MS);
  },
  promised: () => TAKEN_OVER,
};

const stopped: Row = {
  id: "stop-cont",
  title: "SIGSTOP 9 s, then SIGCONT",
  perform: async ({ lab }) => {
    await lab.inject({ kind: "hang", node: "master" });
    await pause(STOPPED_MS);
    await lab.inject({ kind: "thaw", node: "master" });
    await pause(AWAKE_MS);
  },
  promised: whenStopped,
};

const busy: Row = {
  id: "busy-loop",
  title: "busy loop in the daemon, 9 s",
  perform: async ({ lab }) => {
    lab.node("master").write([{ path: BUSY_FILE, text: `${String(STOPPED_MS)}\n` }]);
    await pause(STOPPED_MS + AWAKE_MS);
  },
  promised: whenStopped,
};

export const DAEMON_SCENARIOS: readonly Scenario[] = [
  { id: killed.id, rows: [killed], setUps: EVERYWHERE },
  { id: stopped.id, rows: [stopped], setUps: EVERYWHERE },
  // Nothing makes heartbeat and keepalived loop; SIGSTOP covers them.
  { id: busy.id, rows: [busy], setUps: ["plain", "lease", "ping", "fenced"] },
];
