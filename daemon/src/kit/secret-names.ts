// A resource in its short form is named by its text, secrets included: `ocf:heartbeat:mysql::password=…`. Nodes need that name among each other, so
// it is masked where it leaves a process: in the log, the journal, the answers of the control sockets, and on the terminal.
import { commandLine } from "@systole/core/command-lines";
import { isSecretName, withoutSecrets } from "@systole/core/masking";
import { oncePerProcess } from "./once-per-process.js";
import type { Output } from "./terminal.js";

/** The arguments of a name in a sentence or in JSON, without the punctuation behind them. */
const ARGUMENTS = /::(?:[^\s"\\\p{Cc}]|\\.){1,4096}(?<![,;:.)`])/gu;
/** What follows a whole name: the number or node of a copy, and punctuation. */
const NAME_END = /^(?:#\d+|@[\w.-]+|\.\d+)?[,;:.)`']{0,20}(?:[\s"\\\p{Cc}]|$)/u;
const MAX_KNOWN_NAMES = 10_000;

/** Unless the name leaves no doubt, a path says where a secret is, and a short value is a switch, as in `use_key=1`. */
export function isSecretParameter(name: string, value: string): boolean {
  if (/(?:password|passwd|secret|token)$/i.test(name)) return value !== "";
  return (
    isSecretName(name) && !/(?:file|path|dir)$/i.test(name) && value.length >= 4 && !value.startsWith("/")
  );
}

/** A whole name, with `***` for its secrets. */
export function shownName(name: string): string {
  // A value of an OCF agent may contain `::`.
  const [agent, ...args] = name.split(/^(?:ocf:|::)/.test(name) ? /^::|::(?=[\w-]+=)/ : "::");
  const shown = (argument: string): string => {
    for (const { 0: key, index } of argument.matchAll(/(?<![\w-])[\w-]+=(?!\*\*\*)/g))
      if (isSecretParameter(key.slice(0, -1), argument.slice(index + key.length)))
        return `${argument.slice(0, index)}${key}***`;
    return argument;
  };
  return [agent, ...args.map((one) => shown(one).replaceAll(/(:\/\/[^\s/:@]*:)[^\s/]+(?=@)/g, "$1***"))].join(
    "::",
  );
}

/** A copy of JSON data, in which `change` has replaced each text and each key. */
function mapTexts<Value>(value: Value, change: (text: string) => string): Value {
  if (typeof value === "string") return change(value) as Value;
  if (Array.isArray(value)) return value.map((one: unknown) => mapTexts(one, change)) as Value;
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [change(key), mapTexts(one, change)]),
  ) as Value;
}

class SecretNames {
  /** How each name is shown, the longest first. Only these tell where a secret with a space or a quote ends. */
  private known = new Map<string, string>();

  learn(names: readonly string[]): void {
    const added = names
      .filter((name) => !this.known.has(name) && shownName(name) !== name)
      .flatMap((name) =>
        // Also as an advised command quotes it, as JSON has both, and as the masking of an agent's words leaves it.
        [name, commandLine`${name}`.replace(/^'(.*)'$/s, "$1")]
          .flatMap((form) => [form, JSON.stringify(form).slice(1, -1), withoutSecrets(form)])
          .filter((form) => !form.endsWith("***"))
          .map((form) => [form, shownName(name)] as const),
      );
    const all = [...this.known, ...added].slice(-MAX_KNOWN_NAMES);
    this.known = new Map(all.toSorted(([one], [other]) => other.length - one.length));
  }

  /** A text or JSON data, with `***` for the secrets in names. */
  masked<Value>(value: Value): Value {
    return mapTexts(value, (text) =>
      text.includes("::") ? (this.known.get(text) ?? this.sentence(text)) : text,
    );
  }

  output(verbatim: Output): Output {
    return { ...verbatim, verbatim, write: (text) => verbatim.write(this.masked(text)) };
  }

  private sentence(text: string): string {
    let rest = text;
    for (const [name, shown] of this.known)
      rest = rest.replaceAll(name, (_, at: number, all: string) =>
        NAME_END.test(all.slice(at + name.length)) ? shown : name,
      );
    return rest.replaceAll(ARGUMENTS, shownName);
  }
}

export const secretNames = oncePerProcess(() => new SecretNames());
