// One call of a program: what it is given, how it ends, and its options.

export interface Call {
  readonly program: string;
  readonly args: readonly string[];
  /** `OCF_RESOURCE_INSTANCE` of the caller. Empty: it is no agent. */
  readonly instance: string;
  /** `CIB_file` of the caller, a copy of the cluster's state that it works on. Empty: none. */
  readonly cibFile: string;
  /** Aborts when the caller has gone. */
  readonly signal: AbortSignal;
  /** The caller reads and writes the files, with its own permissions. `-` is its standard input. */
  read(path: string): Promise<string>;
  write(path: string, text: string): void;
}

export interface Outcome {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Pacemaker's exit codes. */
export const EXIT = {
  error: 1,
  unsupported: 3,
  usage: 64,
  unknownAttribute: 78,
  outdated: 103,
  missing: 105,
  timeout: 124,
} as const;

/** Ends a call. `message` is a line for standard error, or empty. */
export class Exit extends Error {
  constructor(
    readonly exitCode: number,
    message: string,
    readonly stdout = "",
  ) {
    super(message);
  }
}

/** Pacemaker may be able to do this, but Systole is not. Operators are told. */
export function unsupported(what: string): never {
  throw new Exit(EXIT.unsupported, `Systole does not support ${what}`);
}

export function required(value: string | undefined, what: string): string {
  if (value === undefined || value === "") throw new Exit(EXIT.usage, `${what} is missing`);
  return value;
}

/** The spellings of each option, separated by blanks. A final `=` means that it takes a value, a final `?` that it may. */
export type OptionTable<Name extends string> = Readonly<Record<Name, string>>;

/** The options in the order of their last appearance. One without a value has the empty text. */
export type Options<Name extends string> = ReadonlyMap<Name, string>;

/** Accepts `--name=value`, `--name value`, `-n value`, `-nvalue` and `-abc`. Every program ignores `--verbose`. */
export function parseOptions<Name extends string>(
  args: readonly string[],
  table: OptionTable<Name>,
): Options<Name> {
  const options = new Map<Name, string>();
  const rest = [...args];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const [, spelling, attached] = /^(--[^=]+)(?:=(.*))?$/s.exec(word) ?? /^(-.)(.+)?$/s.exec(word) ?? [];
    if (spelling === undefined) unsupported(`the argument "${word}"`);
    const [name, spellings = ""] =
      (Object.entries(table) as [Name, string][]).find(([, one]) => one.split(" ").includes(spelling)) ?? [];
    if (name === undefined && spelling !== "-V" && spelling !== "--verbose")
      unsupported(`the option ${spelling}`);
    let value: string | undefined = "";
    if (spellings.endsWith("=")) value = attached ?? rest.shift();
    else if (spellings.endsWith("?")) value = attached ?? (/^[^-]/.test(rest[0] ?? "") ? rest.shift() : "");
    else if (attached !== undefined) rest.unshift(`-${attached}`);
    if (value === undefined) throw new Exit(EXIT.usage, `the value of ${spelling} is missing`);
    if (name === undefined) continue;
    options.delete(name);
    options.set(name, value);
  }
  return options;
}

/** The command that was given last, which is the one that counts. */
export function lastOf<Name extends string, const Command extends Name>(
  options: Options<Name>,
  commands: readonly Command[],
): Command | undefined {
  return [...options.keys()].findLast((name): name is Command => commands.includes(name as Command));
}
