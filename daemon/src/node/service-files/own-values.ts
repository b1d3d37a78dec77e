// Finds the lines of a configuration that give a node its own address or name, such as `bind 192.0.2.11:7000`. A line that only refers to a node, as a
// list of back ends does, is right on all of them. Pure. Texts are Latin-1, so that no byte changes.
import type { ClusterModel } from "@systole/core";

export interface OwnValues {
  readonly name: string;
  /** One for each network. */
  readonly addresses: readonly string[];
  /** `per-node` of the rule. */
  readonly files: readonly string[];
}

export function ownValuesOf({ self, nodeAddresses }: ClusterModel, files: readonly string[] = []): OwnValues {
  return { name: self, addresses: nodeAddresses?.[self] ?? [], files };
}

export interface OwnLine {
  readonly number: number;
  /** The word before the value, and the value. The rest of the line may be secret. */
  readonly shown: string;
  /** No other node could use it. Otherwise only the operator knows whether it means "this node". */
  readonly isCertain: boolean;
  readonly at: number;
  /** 0 is the name, and the addresses follow. */
  readonly value: number;
}

/** @limit Files: Size of a file that is searched for a node's own address and name. It is copied as it is. */
export const MAX_SEARCHED_BYTES = 256 * 1024;
const MAX_LINE = 2000;
const BINDS =
  /listen|bind(?!.?(?:host|dn|ur))|interface|^local(?:.?(?:addr|ip).*)?$|(?:^|[_-])(?:source|src_ip)|advertis|node.?(?:addr|ip)|virtualhost|^https?_port|^(?:relay|external)-ip|^ip-address|^accept$|^l$/i;
const REFERS =
  /server|upstream|backend|pass|peer|member|allow|deny|acl|require|access|network|forward|trust|real_ip|remote|connect|target|master|primar|replica|notify|gateway|rout|dns|dhcp|relay|ignore|-data|record|return|=\/|\b(?:A|AAAA|nodes?\d*|hosts)\b/i;
const NAMES =
  /^my(?:hostname|destination)$|(?:server|node).?name$|^visible_hostname$|^localpeer$|^identity$|^netbios$/i;
const FILLER = /^(?:localhost|port|tcp|udp|https?|ipv[46]|ssl|inet)$/i;
const COMMENT = /^\s*(?:;|\/\/)|(?:^|\s)#/;
/** No text file has a NUL. */
const placeholder = (value: number): string => `\0${value}\0`;

export function ownLines(text: string, { name, addresses }: Omit<OwnValues, "files">): readonly OwnLine[] {
  const values = [name, ...addresses];
  if (text.includes("\0") || !values.some((value) => text.includes(value))) return [];
  const found: OwnLine[] = [];
  let start = 0;
  for (const [index, line] of text.split("\n").entries()) {
    for (const [value, word] of line.length > MAX_LINE ? [] : values.entries())
      for (let at = line.indexOf(word); at >= 0; at = line.indexOf(word, at + word.length)) {
        const [before, behind] = [line.slice(0, at), line.slice(at + word.length)];
        if (/[\w.-]$/.test(before) || /^[\w-]/.test(behind) || COMMENT.test(before)) continue;
        const judged = value === 0 ? ofName(before, word, behind) : ofAddress(before, word, behind);
        if (judged !== undefined)
          found.push({
            number: index + 1,
            shown: `${judged.key} ${word}${/^:\d+/.exec(behind)?.[0] ?? ""}`,
            isCertain: judged.isCertain,
            at: start + at,
            value,
          });
      }
    start += line.length + 1;
  }
  // Where a file says plainly what to bind, its other addresses are those of partners.
  const binds = found.some(({ value, isCertain }) => value > 0 && isCertain);
  return found
    .filter(({ value, isCertain }) => value === 0 || isCertain || !binds)
    .toSorted((one, other) => one.at - other.at);
}

type Judged = { readonly key: string; readonly isCertain: boolean } | undefined;

function wordsIn(text: string): readonly string[] {
  return (text.match(/\b[a-z][\w.-]*/gi) ?? []).filter((word) => !FILLER.test(word));
}

function ofAddress(before: string, address: string, behind: string): Judged {
  // The word before an `@` is a user or a password.
  const key = wordsIn(
    before.endsWith("@") ? (before.split(/:\/\/|=|: /, 1)[0] ?? "").trim().replace(/[ :].*/, "") : before,
  ).at(-1);
  if (key === undefined || (address.includes(":") ? /^:|^\/\d/ : /^[./]\d/).test(behind)) return undefined;
  if (BINDS.test(key)) return { key, isCertain: true };
  const isList = /\d\.\d{1,3}\.\d{1,3}\.\d/.test(`${before} ${behind}`.replaceAll("127.0.0.1", ""));
  return isList || REFERS.test(before) ? undefined : { key, isCertain: false };
}

/** With a domain it may be the name of the service, as `mail.example.org` on the machine `mail`. */
function ofName(before: string, name: string, behind: string): Judged {
  const key = wordsIn(before.replace(/^.*[;{]/, "")).find(
    (word) => NAMES.test(word) || /host.?name$/i.test(word),
  );
  if (key === undefined || before.endsWith("/")) return undefined;
  const mayBeService =
    /^\.(?!localdomain)\w/.test(behind) &&
    (/server/i.test(key) || /^(?:mail|smtp|mx|relay|proxy)$/.test(name));
  return { key, isCertain: NAMES.test(key) && !mayBeService };
}

/** The form in which a file is the same on all nodes. */
export function templateOf(text: string, own: OwnValues): string {
  const values = [own.name, ...own.addresses];
  return ownLines(text, own).reduceRight(
    (rest, { at, value }) =>
      rest.slice(0, at) + placeholder(value) + rest.slice(at + (values[value]?.length ?? 0)),
    text,
  );
}

/** Undefined: this node lacks one of the values. */
export function filledIn(template: string, own: OwnValues | undefined): string | undefined {
  const values = own === undefined ? [] : [own.name, ...own.addresses];
  const text = values.reduce((rest, word, value) => rest.replaceAll(placeholder(value), word), template);
  return text.includes("\0") ? undefined : text;
}
