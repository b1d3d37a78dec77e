// Whether taking a database into a cluster would admit clients that cannot log in today. The server may be stopped, so this reads pg_hba.conf itself.
import { isIP } from "node:net";
import { dirname, join, resolve } from "node:path";
import type { Installation } from "./installation.js";
import { uncovered } from "./listen.js";
import { canBindNonlocal, isWiderThan, ownNetworks } from "./network.js";
import { allConfigured } from "./settings.js";

/** As in PostgreSQL. */
const MOST_NESTED = 10;
/** `ident` believes what the client's machine says. */
const WITHOUT_PASSWORD = ["trust", "ident"];
const FIELD = /(?:"[^"]*"|,\s*|[^\s"#,])+|#.*/g;

/** A line of pg_hba.conf for TCP. */
export interface Rule {
  /** Its file and line. */
  readonly place: string;
  readonly type: string;
  /** `ADDRESS/BITS`, a keyword or a host name. */
  readonly clients: string;
  readonly method: string;
}

/** Why `init` and `add` refuse, as a sentence. Undefined: the server can listen on the cluster's addresses, and that opens nothing else. */
export async function whyExposed(here: Installation, signal: AbortSignal): Promise<string | undefined> {
  const names = ["listen_addresses", "ssl", "hba_file"];
  const {
    listen_addresses: listens = "",
    ssl,
    hba_file: file = "",
  } = await allConfigured(here, names, signal);
  for (const rule of await rulesIn(here, file)) {
    const why = whyOpened(rule, { listens, hasTls: ssl === "on", networks: ownNetworks() });
    if (why !== undefined) return `${rule.place} ${why}`;
  }
  if (uncovered(listens, ["0.0.0.0"]).length === 0 || (await canBindNonlocal())) return undefined;
  return "a replica must listen on the VIP before its node holds it, and Systole may not permit that on this machine; set net.ipv4.ip_nonlocal_bind=1 on all nodes";
}

interface Today {
  /** The value of `listen_addresses`. */
  readonly listens: string;
  readonly hasTls: boolean;
  /** Those to which the machine is attached. */
  readonly networks: readonly string[];
}

/**
 * A rule that names a network says who may log in. One that reaches beyond a network of this machine may rely on `listen_addresses` to keep the others
 * out, and only the operator knows. The result continues the place of the rule.
 */
export function whyOpened(
  { type, clients, method }: Rule,
  { listens, hasTls, networks }: Today,
): string | undefined {
  const isOpen = WITHOUT_PASSWORD.includes(method);
  if (!hasTls && (type === "hostssl" ? isOpen : type === "hostnossl" && method === "reject"))
    return `is a ${type} rule that would admit other clients once Systole turns TLS on; make it a host rule, or remove it`;
  const isAny = clients === "all" || clients === "samenet";
  const wildcards = isAny ? ["0.0.0.0", "::"] : [clients.includes(":") ? "::" : "0.0.0.0"];
  const isWide = isAny || networks.some((network) => isWiderThan(clients, network));
  if (!isOpen || !isWide || uncovered(listens, wildcards).length === 0) return undefined;
  return `admits ${clients} without a password (${method}), and only listen_addresses keeps those clients out. PostgreSQL must listen on the virtual IPs too, so limit the rule to the network of your clients, or use scram-sha-256`;
}

export async function rulesIn(here: Installation, path: string, depth = 0): Promise<readonly Rule[]> {
  const text = depth > MOST_NESTED ? "" : ((await here.account.textOf(path)) ?? "");
  const rules: Rule[] = [];
  let number = 1;
  for (const line of text.split(/(?<!\\\r?)\n/)) {
    const place = `${path}:${number}`;
    number += line.split("\n").length;
    const [type = "", ...rest] = (line.replaceAll(/\\\r?\n/g, "").match(FIELD) ?? [])
      .filter((field) => !field.startsWith("#"))
      .map((field) => field.replaceAll('"', ""));
    if (type.startsWith("host")) rules.push({ place, type, ...clientsAndMethod(rest.slice(2)) });
    if (!type.startsWith("include")) continue;
    const named = resolve(dirname(path), rest[0] ?? "");
    const files = type === "include_dir" ? await confFilesIn(here, named) : [named];
    for (const file of files) rules.push(...(await rulesIn(here, file, depth + 1)));
  }
  return rules;
}

async function confFilesIn({ account }: Installation, directory: string): Promise<readonly string[]> {
  const names = await account.namesIn(directory);
  return names.flatMap((name) => (/^[^.].*\.conf$/.test(name) ? join(directory, name) : []));
}

/** A bare address is followed by its mask. */
function clientsAndMethod([clients = "", next = "", last = ""]: readonly string[]): Pick<
  Rule,
  "clients" | "method"
> {
  if (isIP(clients) === 0) return { clients, method: next };
  const parts = next.split(/[.:]/).map((part) => Number.parseInt(part || "0", isIP(next) === 4 ? 10 : 16));
  const bits = parts.map((part) => part.toString(2).replaceAll("0", "")).join("").length;
  return { clients: `${clients}/${bits}`, method: last };
}
