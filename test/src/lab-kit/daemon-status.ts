// Reads the status of a lab node's daemon over its control socket, from outside the host, without starting a program.
import { connect } from "node:net";
import type { ClusterRecord } from "@systole/core/ports";
import type { Host } from "./host.js";

const PATIENCE_MS = 3000;
const LIMIT_CHARACTERS = 8 * 1024 * 1024;

interface ControlAnswer {
  readonly ok: boolean;
  readonly status?: unknown;
}

/** Undefined when no daemon answers. `peers`: with the problems that they report. */
export async function askStatus(
  host: Host,
  options: { readonly peers?: boolean } = {},
): Promise<StatusDocument | undefined> {
  const answer = await askControl(host, { command: "status", ...options });
  return answer?.ok === true ? (answer.status as StatusDocument) : undefined;
}

function askControl(host: Host, request: { readonly command: string }): Promise<ControlAnswer | undefined> {
  return new Promise((resolve) => {
    // Through the mounts of the host, which has its own /run.
    const socket = connect(`/proc/${String(host.pid)}/root/run/systole/control.sock`);
    let text = "";
    const end = (answer?: ControlAnswer): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer);
    };
    const timer = setTimeout(() => end(), PATIENCE_MS);
    socket.setEncoding("utf8");
    socket.on("data", (chunk: string) => {
      text += chunk;
      const line = text.split("\n", 1)[0] ?? "";
      if (line.length < text.length) end(JSON.parse(line) as ControlAnswer);
      else if (text.length > LIMIT_CHARACTERS) end();
    });
    socket.on("error", () => end());
    socket.on("close", () => end());
    socket.write(`${JSON.stringify(request)}\n`);
  });
}

/** The part of `systole status --json` that the tests read. */
export interface StatusDocument {
  readonly schemaVersion: number;
  readonly node: string;
  readonly stable: boolean;
  readonly agreement?: { readonly voters: readonly string[] };
  readonly why: string;
  readonly nodes: readonly {
    readonly name: string;
    readonly state: string;
    readonly dialect: string;
    readonly generation: number;
    readonly links: readonly { readonly state: string }[];
    readonly watchdog?: { readonly state: string; readonly timeoutMs?: number; readonly reason?: string };
  }[];
  readonly alerts?: readonly {
    readonly level: string;
    readonly name: string;
    readonly about: readonly string[];
    readonly text: string;
  }[];
  readonly record?: ClusterRecord;
  readonly problems?: readonly string[];
  readonly forecast?: readonly { readonly isEarly?: boolean }[];
  readonly addressGuard?: { readonly state: string; readonly pid?: number };
  readonly isolation?: { readonly rule: string; readonly serves: boolean };
  readonly groups: readonly {
    readonly key: string;
    readonly owner: string | null;
    readonly obstacles?: readonly { readonly node: string; readonly reason: string }[];
    readonly failures?: readonly {
      readonly node: string;
      readonly count: number;
      readonly reason?: string;
      readonly exhausted: boolean;
    }[];
    readonly resources: readonly { readonly name: string; readonly agent: string; readonly state: string }[];
  }[];
  readonly counters: {
    readonly framesSent: number;
    readonly framesReceived: number;
    readonly framesRefused: Readonly<Record<string, number>>;
  };
}

/** `web alpha, mail bravo`; a group that is not fully started is `web?`. */
export function placesOf({ groups }: StatusDocument): string {
  return groups
    .map(({ key, owner, resources }) =>
      resources.every(({ state }) => state === "started") ? `${key} ${owner ?? "no node"}` : `${key}?`,
    )
    .join(", ");
}

/** The number of active nodes. */
export function activeCount({ nodes }: StatusDocument): string {
  return String(nodes.filter(({ state }) => state === "active").length);
}
