// Reads the web configuration file of Prometheus and its exporters: TLS, and users with the bcrypt hashes of their passwords.
import { validateHeaderName, validateHeaderValue } from "node:http";
import { dirname, resolve } from "node:path";
import type { SecureContextOptions } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { SystoleError, errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import { parseDocument } from "yaml";
import { type Machine, pause } from "@systole/daemon/internal/host";

const Text = v.pipe(v.string(), v.minLength(1));
/** Go's names, which the format uses. */
const CLIENT_AUTH = [
  "NoClientCert",
  "RequestClientCert",
  "RequireAnyClientCert",
  "VerifyClientCertIfGiven",
  "RequireAndVerifyClientCert",
] as const;
const VERSIONS = { TLS10: "TLSv1", TLS11: "TLSv1.1", TLS12: "TLSv1.2", TLS13: "TLSv1.3" } as const;
const Version = v.optional(v.picklist(["TLS10", "TLS11", "TLS12", "TLS13"]));
const HASH = /^\$2[abxy]\$\d\d\$[./A-Za-z0-9]{53}$/;
const USER_LINE =
  "write `NAME: HASH` for each user, with a space after the colon, which htpasswd does not print";

const Format = v.strictObject({
  tls_server_config: v.optional(
    v.strictObject({
      cert: v.optional(Text),
      key: v.optional(Text),
      client_ca: v.optional(Text),
      cert_file: v.optional(Text),
      key_file: v.optional(Text),
      client_ca_file: v.optional(Text),
      client_auth_type: v.optional(v.picklist(CLIENT_AUTH), "NoClientCert"),
      min_version: Version,
      max_version: Version,
    }),
  ),
  http_server_config: v.optional(
    v.strictObject({ http2: v.optional(v.boolean()), headers: v.optional(v.record(v.string(), v.string())) }),
  ),
  basic_auth_users: v.optional(
    v.nullable(
      v.record(
        v.pipe(Text, v.excludes(":", USER_LINE)),
        v.pipe(v.string(), v.regex(HASH, "must be a bcrypt hash, as `htpasswd -nBC 10 NAME` prints it")),
        USER_LINE,
      ),
    ),
  ),
});

export interface WebConfig {
  /** Absent: HTTP without TLS. */
  readonly tls?: SecureContextOptions & {
    readonly requestCert: boolean;
    readonly rejectUnauthorized: boolean;
  };
  /** Whether only clients with a certificate of the client CA may connect. */
  readonly verifiesClients: boolean;
  /** The bcrypt hash of each user's password. Undefined: no password is asked for. */
  readonly users: ReadonlyMap<string, string> | undefined;
  /** The names are in small letters, so that they replace the server's own headers. */
  readonly headers: Readonly<Record<string, string>>;
}

const NO_CONFIG: WebConfig = { verifiesClients: false, users: undefined, headers: {} };

/** Throws `CONFIG_INVALID` with the name of the file. */
function readWebConfig(files: Files, file: string): WebConfig {
  try {
    const parsed = v.safeParse(Format, yamlIn(files, file) ?? {}, {
      message: ({ expected }) => `expected ${expected ?? "a value"}`,
    });
    if (!parsed.success) throw new Error(problemOf(parsed.issues[0]));
    const { tls_server_config: tls, basic_auth_users: users, http_server_config: http } = parsed.output;
    const hashes = new Map(Object.entries(users ?? {}));
    return {
      ...(tls !== undefined && { tls: tlsOf(files, tls, dirname(file)) }),
      verifiesClients: tls?.client_auth_type === "RequireAndVerifyClientCert",
      users: hashes.size === 0 ? undefined : hashes,
      headers: headersOf(http?.headers ?? {}),
    };
  } catch (cause) {
    const reason = errorText(cause);
    throw new SystoleError("CONFIG_INVALID", `the web configuration file ${file} cannot be used: ${reason}`, {
      cause,
    });
  }
}

/** The parser's own message would quote the line. No message may, because the file has keys and hashes. */
function yamlIn(files: Files, file: string): unknown {
  const document = parseDocument(files.blocking.text(file));
  const [error] = document.errors;
  if (error === undefined) return document.toJS();
  throw new Error(
    `line ${error.linePos?.[0].line} is not valid YAML; check its indentation, and that a space follows each colon`,
  );
}

/** A key with a colon is a whole line of htpasswd. */
function problemOf(issue: v.BaseIssue<unknown>): string {
  const place = v.getDotPath(issue)?.replace(/:.*/s, "") ?? "the file";
  return issue.expected === "never" ? `${place} is not supported; remove it` : `${place}: ${issue.message}`;
}

function headersOf(given: WebConfig["headers"]): WebConfig["headers"] {
  return Object.fromEntries(
    Object.entries(given).map(([name, value]) => {
      validateHeaderName(name);
      validateHeaderValue(name, value);
      return [name.toLowerCase(), value];
    }),
  );
}

type Tls = NonNullable<v.InferOutput<typeof Format>["tls_server_config"]>;

function tlsOf(files: Files, given: Tls, directory: string): NonNullable<WebConfig["tls"]> {
  const textOf = (inline: string | undefined, file: string | undefined): string | undefined =>
    inline ?? (file === undefined ? undefined : files.blocking.text(resolve(directory, file)));
  const cert = textOf(given.cert, given.cert_file);
  const key = textOf(given.key, given.key_file);
  const ca = textOf(given.client_ca, given.client_ca_file);
  if (cert === undefined || key === undefined)
    throw new Error("tls_server_config needs cert_file and key_file");
  const asks = given.client_auth_type !== "NoClientCert";
  const verifies = given.client_auth_type === "RequireAndVerifyClientCert";
  if (asks && !verifies)
    throw new Error(
      `client_auth_type ${given.client_auth_type} protects nothing; write RequireAndVerifyClientCert`,
    );
  if (!verifies && ca !== undefined)
    throw new Error(
      "client_ca_file protects nothing by itself; add client_auth_type: RequireAndVerifyClientCert",
    );
  if (verifies && ca === undefined) throw new Error("client_auth_type needs client_ca_file");
  return {
    cert,
    key,
    ...(ca !== undefined && { ca }),
    minVersion: VERSIONS[given.min_version ?? "TLS12"],
    maxVersion: VERSIONS[given.max_version ?? "TLS13"],
    requestCert: verifies,
    rejectUnauthorized: verifies,
  };
}

/** Whether neither a password nor a certificate is needed. */
export function admitsEverybody({ users, verifiesClients }: WebConfig): boolean {
  return users === undefined && !verifiesClients;
}

/** The interval at which the file and its certificates are read. */
const READ_EVERY_MS = 1000;

/** The configuration, read again when the file or one of its certificates has changed. A file with errors leaves the last one in force. */
export class WebConfigFile {
  #current: WebConfig;

  /** Without a file, everybody may ask over HTTP. Throws `CONFIG_INVALID`. */
  constructor(
    private readonly machine: Machine,
    private readonly file: string | undefined,
  ) {
    this.#current = file === undefined ? NO_CONFIG : readWebConfig(machine.files, file);
  }

  current(): WebConfig {
    return this.#current;
  }

  /** Reads the file until `signal` aborts. It cannot wait for a request, because no client sends one to a server whose certificate has expired. */
  async follow(
    signal: AbortSignal,
    changed: (config: WebConfig) => void,
    logError: (reason: string) => void,
  ): Promise<void> {
    let lastError = "";
    while (this.file !== undefined && !signal.aborted) {
      try {
        this.#reread(this.file, changed);
        lastError = "";
      } catch (error) {
        const reason = errorText(error);
        if (reason !== lastError) logError(reason);
        lastError = reason;
      }
      await pause(this.machine.clock, READ_EVERY_MS, signal);
    }
  }

  #reread(file: string, changed: (config: WebConfig) => void): void {
    const before = this.#current;
    const found = readWebConfig(this.machine.files, file);
    // A server decides when it starts whether it uses TLS and whether clients need a certificate, and it never opens itself to everybody.
    const needsRestart =
      (found.tls === undefined) !== (before.tls === undefined) ||
      found.verifiesClients !== before.verifiesClients ||
      (admitsEverybody(found) && !admitsEverybody(before));
    // A user who was removed loses access in any case, even the last one.
    const users = found.users ?? (before.users && new Map<string, string>());
    this.#current = needsRestart ? { ...before, users } : found;
    if (!isDeepStrictEqual(this.#current, before)) changed(this.#current);
    if (needsRestart)
      throw new Error(
        `${file} asks clients for something else than before; restart this program to use more of it than the passwords`,
      );
  }
}
