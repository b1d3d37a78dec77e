// What is wrong with a configuration, as data: every parser collects problems, none throws, and all are shown at once.

/** Where in a file, counted from 1. Line 0 means the file as a whole. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

export interface Problem extends Position {
  readonly severity: "error" | "warning";
  readonly code: ProblemCode;
  readonly file: string;
  /** What is wrong and what to write instead. Never any text of `authkeys`. */
  readonly message: string;
  /** Of `plugin.code-changed`: the plugin, as `use` names it. */
  readonly plugin?: string | undefined;
}

/** What a parser returns: the value is as complete as the text allows, also when there are errors. */
export interface Parsed<Value> {
  readonly value: Value;
  readonly problems: readonly Problem[];
}

/** A value with the place it was written at. */
export interface Located<Value> {
  readonly value: Value;
  readonly at: Position;
}

export const WHOLE_FILE: Position = { line: 0, column: 0 };

/** @limit Configuration: Problems that `check` shows of one file. The others are not shown. */
const MAX_PROBLEMS = 200;

export class Problems {
  readonly found: Problem[] = [];
  private readonly file: string;

  constructor(file: string) {
    this.file = file;
  }

  error(at: Position, code: ProblemCode, message: string): void {
    this.add("error", at, code, message);
  }

  warning(at: Position, code: ProblemCode, message: string): void {
    this.add("warning", at, code, message);
  }

  private add(severity: Problem["severity"], at: Position, code: ProblemCode, message: string): void {
    if (this.found.length >= MAX_PROBLEMS) return;
    this.found.push({ severity, code, file: this.file, line: at.line, column: at.column, message });
  }
}

export function hasErrors(problems: readonly Pick<Problem, "severity">[]): boolean {
  return problems.some((problem) => problem.severity === "error");
}

export function errorsAmong(problems: readonly Problem[]): readonly Problem[] {
  return problems.filter(({ severity }) => severity === "error");
}

/** On one line, with its place. */
export function sentenceOf({ file, line, message }: Problem): string {
  return line === 0 ? `${file}: ${message}` : `${file}:${line}: ${message}`;
}

/** The stable names of everything that can be wrong with a configuration, for programs that read `systole check --json`. */
export const PROBLEM_CODES = [
  "address.invalid",
  "address.not-multicast",
  "address.own",
  "apiauth.duplicate",
  "apiauth.invalid",
  "apiauth.nobody",
  "authkeys.auth-below-key",
  "authkeys.auth-invalid",
  "authkeys.auth-missing",
  "authkeys.auth-repeated",
  "authkeys.crc",
  "authkeys.crc-refused",
  "authkeys.crc-with-key",
  "authkeys.encoding",
  "authkeys.index-invalid",
  "authkeys.index-repeated",
  "authkeys.key-missing",
  "authkeys.method-invalid",
  "authkeys.readable-by-others",
  "authkeys.signer-missing",
  "authkeys.surplus",
  "authkeys.writable-by-others",
  "autojoin.haresources",
  "autojoin.invalid",
  "baud.invalid",
  "boolean.invalid",
  "broker.invalid-prefix",
  "broker.invalid-url",
  "change.conflict",
  "change.needs-restart",
  "change.trial-failed",
  "cluster.invalid-name",
  "cluster.unnamed",
  "compression.unknown",
  "compression.zlib-sent",
  "crm.unsupported",
  "deadping.too-short",
  "deadtime.no-lease",
  "deadtime.too-short",
  "deadtime.unsuitable",
  "device.missing",
  "directive.ignored",
  "directive.many-values",
  "directive.no-value",
  "directive.renamed",
  "directive.repeated",
  "directive.unknown",
  "env.invalid",
  "failback.invalid",
  "failback.unset",
  "fencing.no-quorum",
  "file.control-character",
  "file.encoding",
  "file.line-too-long",
  "file.missing",
  "file.secret-readable",
  "file.unreadable",
  "haresources.address-repeated",
  "haresources.empty",
  "haresources.key-repeated",
  "haresources.no-resource",
  "haresources.node-unknown",
  "haresources.resource-repeated",
  "haresources.stray-backslash",
  "haresources.too-many",
  "hbgenmethod.invalid",
  "initdead.short",
  "initdead.too-short",
  "interface.invalid-name",
  "interface.missing",
  "ipfail.legacy",
  "ipfail.no-ping",
  "lease.does-not-fit",
  "logfacility.invalid",
  "loop.invalid",
  "keys.directory-invalid",
  "keys.missing",
  "keys.own-invalid",
  "machine.unsupported",
  "medium.duplicate",
  "medium.incomplete",
  "medium.none",
  "medium.surplus",
  "medium.too-many",
  "msgfmt.invalid",
  "name.invalid",
  "node.address-repeated",
  "node.alone",
  "node.duplicate",
  "node.invalid-name",
  "node.no-name",
  "node.none",
  "node.self-missing",
  "node.too-many",
  "number.invalid",
  "path.relative",
  "ping.duplicate",
  "ping.invalid-host",
  "ping.invalid-name",
  "ping.is-node",
  "ping.no-host",
  "ping.too-many",
  "plugin.ca-unusable",
  "plugin.code-changed",
  "plugin.refused",
  "plugin.secret-unreadable",
  "port.invalid",
  "resource.address-invalid",
  "resource.class-unknown",
  "resource.name-invalid",
  "resource.not-found",
  "resource.remark",
  "resource.unfenced",
  "resource.unfit",
  "resource.unguarded",
  "respawn.incomplete",
  "respawn.not-executable",
  "respawn.too-many",
  "respawn.user-unknown",
  "stonith.incomplete",
  "stonith.invalid-type",
  "stonith.not-here",
  "stonith.replaced",
  "stonith.too-many",
  "sync.not-sealed",
  "sync.path-refused",
  "time.invalid",
  "time.zero",
  "ttl.invalid",
  "udpport.after-media",
  "uuidfrom.invalid",
  "warntime.too-long",
  "watchdog.duplicate",
  "watchdog.missing",
  "watchdog.unsafe",
  "yaml.authenticator-unused",
  "yaml.contradiction",
  "yaml.duplicate",
  "yaml.file-unread",
  "yaml.group-unknown",
  "yaml.invalid-value",
  "yaml.missing-key",
  "yaml.needs-placement",
  "yaml.no-fence-device",
  "yaml.no-quorum",
  "yaml.node-unknown",
  "yaml.program-missing",
  "yaml.resource-unknown",
  "yaml.syntax",
  "yaml.unknown-key",
] as const;

export type ProblemCode = (typeof PROBLEM_CODES)[number];
