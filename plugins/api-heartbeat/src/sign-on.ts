// Decides which programs may sign on, by heartbeat's `apiauth` rules and the credentials that the kernel reports, and builds the answer.
import { createRequire } from "node:module";
import type { Socket } from "node:net";
import { endianness } from "node:os";
import { type Field, type Message, textField } from "@systole/sdk";
import { answer, text } from "./answers.js";
import type { AccessRule, ApiConfig } from "./api-config.js";
import { facilityNumber } from "@systole/sdk/internal/syslog-facility";

export interface SignOn {
  /** The client's name, or the pid of a casual client. */
  readonly id: string;
  /** The client has no name. */
  readonly casual: boolean;
  /** Why the client is refused, as heartbeat words it. Undefined if it may sign on. */
  readonly refused: string | undefined;
}

/** `isTaken` returns whether a client has already signed on under a name. The credentials come from the kernel, not from the client. */
export function checkSignOn(
  message: Message,
  credentials: Credentials,
  tables: AccessTables,
  isTaken: (name: string) => boolean,
): SignOn {
  const name = textField(message, "from_id");
  const reportedPid = textField(message, "pid") ?? String(credentials.pid);
  const casual = name === undefined || name === "" || name === reportedPid;
  const id = casual ? reportedPid : name;
  const refused = casual
    ? refusal(undefined, credentials, tables)
    : isTaken(id)
      ? "client already registered"
      : refusal(id, credentials, tables);
  return { id, casual, refused };
}

export function signOnAnswer(self: string, config: ApiConfig, refused: string | undefined): Message {
  const result: readonly Field[] =
    refused === undefined ? [text("result", "OK")] : [text("info", refused), text("result", "badreq")];
  return answer("signon", [
    ...result,
    text("deadtime", config.deadMs.toString(16)),
    text("keepalive", config.keepaliveMs.toString(16)),
    text("node", self),
    text("hbversion", config.parameters["hbversion"] ?? "3.0.6 (systole)"),
    text("pacemaker", "false"),
    text("logfacility", String(facilityNumber(config.parameters["logfacility"]))),
  ]);
}

/** The rules of heartbeat 3.0.6 for clients without an `apiauth` line. */
const DEFAULT_ACCESS: readonly AccessRule[] = [
  { name: "ipfail", users: ["hacluster"], groups: [] },
  { name: "ccm", users: ["hacluster"], groups: [] },
  { name: "ping", users: [], groups: ["haclient"] },
  { name: "lha-snmpagent", users: ["root"], groups: [] },
  { name: "anon", users: ["root"], groups: ["haclient"] },
];

/** The numbers of users or groups, by name. */
type IdTable = ReadonlyMap<string, number>;

export interface AccessTables {
  readonly rules: readonly AccessRule[];
  readonly users: IdTable;
  readonly groups: IdTable;
}

/** Parses /etc/passwd or /etc/group. In each line the first field is the name and the third the number. */
export function idTable(text: string): IdTable {
  const entries = text.split("\n").flatMap((line): [string, number][] => {
    const [name, , id] = line.split(":");
    return name !== undefined && id !== undefined && /^[0-9]+$/.test(id) ? [[name, Number(id)]] : [];
  });
  return new Map(entries);
}

/**
 * Returns why a client is refused, as heartbeat words it, or undefined if it is allowed. `client` is undefined for a casual client, to which the rule
 * `anon` applies.
 */
export function refusal(
  client: string | undefined,
  credentials: Credentials,
  tables: AccessTables,
): string | undefined {
  const rule = ruleOf(client ?? "anon", tables.rules) ?? ruleOf("default", tables.rules);
  if (rule === undefined) return "no default client auth";
  const matches =
    rule.users.some((user) => idOf(user, tables.users) === credentials.uid) ||
    rule.groups.some((group) => idOf(group, tables.groups) === credentials.gid);
  return matches ? undefined : "client failed authorization";
}

/** Of several rules for a client the last one applies. The default rules apply only if there is no other. */
function ruleOf(client: string, rules: readonly AccessRule[]): AccessRule | undefined {
  return (
    rules.findLast((rule) => rule.name === client) ?? DEFAULT_ACCESS.find((rule) => rule.name === client)
  );
}

function idOf(name: string, table: IdTable): number | undefined {
  return /^[0-9]+$/.test(name) ? Number(name) : table.get(name);
}

type Koffi = typeof import("koffi");

export interface Credentials {
  readonly pid: number;
  readonly uid: number;
  readonly gid: number;
}

export type AskCredentials = (socket: Socket) => Credentials | undefined;

const SOL_SOCKET = 1;
const SO_PEERCRED = 17;
const UCRED_BYTES = 12;

/** Loads koffi, by which the kernel is asked for the credentials of clients. */
export function loadCredentials(): AskCredentials {
  const koffi = createRequire(import.meta.url)("koffi") as Koffi;
  const getsockopt = koffi
    .load(null)
    .func("int getsockopt(int fd, int level, int name, uint8_t *value, uint32_t *length)");
  return (socket) => credentialsOf(socket, getsockopt);
}

function credentialsOf(socket: Socket, getsockopt: (...args: unknown[]) => number): Credentials | undefined {
  // Node.js has no public function that returns the descriptor of a socket.
  const { _handle: handle } = socket as unknown as { readonly _handle?: { readonly fd?: number } | null };
  const fd = handle?.fd;
  if (fd === undefined || fd < 0) return undefined;
  const value = Buffer.alloc(UCRED_BYTES);
  const length = Buffer.alloc(4);
  const little = endianness() === "LE";
  const read = (at: number): number => (little ? value.readUInt32LE(at) : value.readUInt32BE(at));
  if (little) length.writeUInt32LE(UCRED_BYTES);
  else length.writeUInt32BE(UCRED_BYTES);
  if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, value, length) !== 0) return undefined;
  return { pid: read(0), uid: read(4), gid: read(8) };
}
