// Decides what the name of a resource means on this machine: an address, a native agent, a script in resource.d or init.d, the agent of a plugin; or,
// by the class before it, an agent of OCF or a unit of systemd.
import { isIP, isIPv4 } from "node:net";
import { join } from "node:path";
import { didYouMean, nearestWord } from "@systole/sdk";
import { FORMER_SCRIPT, SERVICE_AGENTS } from "./known-services.js";
import type { MachineFacts } from "./machine-facts.js";
import type { ProblemCode } from "./problem.js";

/** Where resources of each class are, and how to look there. */
export interface ResourceLookup {
  /** heartbeat's scripts, e.g. `/etc/ha.d/resource.d`. */
  readonly resourceDirectory: string;
  /** `/etc/init.d`. */
  readonly initDirectory: string;
  /** `/usr/lib/ocf/resource.d`, which has a directory for each provider. */
  readonly ocfDirectory: string;
  /** Where systemd looks for files of units, in its order. */
  readonly unitDirectories: readonly string[];
  /** The agents that the entries of `plugins` provide. */
  readonly pluginAgents?: readonly string[] | undefined;
  isExecutableFile(path: string): boolean;
  isAsPackaged(path: string): boolean;
  /** Resolves an alternative name of an interface to its primary name. */
  interfaceCalled(name: string): string;
  /** Names in a directory; none when it cannot be read. */
  namesIn(directory: string): readonly string[];
}

/** Where resources are looked for on this machine. */
export function lookupOn(
  facts: MachineFacts,
  haDirectory: string,
  pluginAgents?: readonly string[],
): ResourceLookup {
  return {
    pluginAgents,
    resourceDirectory: join(haDirectory, "resource.d"),
    initDirectory: facts.initDirectory,
    ocfDirectory: facts.ocfDirectory,
    unitDirectories: facts.unitDirectories,
    isExecutableFile: (path) => facts.isExecutableFile(path),
    isAsPackaged: (path) => facts.isAsPackaged(path),
    interfaceCalled: (name) => facts.interfaceCalled(name),
    namesIn: (directory) => facts.namesIn(directory),
  };
}

export type Resolution =
  | {
      readonly ok: true;
      /** The name of the provider. */
      readonly agent: string;
      readonly args: readonly string[];
      /** For agents with named parameters. */
      readonly parameters?: Readonly<Record<string, string>>;
      /** It can be handed over, although its agent does not know that. */
      readonly canHandOver?: true;
      /** For people: `native:nginx`, `lsb:/etc/init.d/nginx`. */
      readonly resolvesTo: string;
      /** Of an address resource: the address, and the interface it names. */
      readonly address?: string;
      readonly interface?: string;
    }
  | { readonly ok: false; readonly code: ProblemCode; readonly message: string };

const NATIVE_AGENTS: ReadonlyMap<string, string> = new Map([
  ["IPaddr", "ipaddr"],
  ["IPaddr2", "ipaddr"],
  ["IPv6addr", "ipaddr"],
  ["ipaddr", "ipaddr"],
  ...SERVICE_AGENTS.map((name) => [name, name] as const),
]);

/** Searched in this order when a name has no class. */
const CLASSES = ["native", "heartbeat", "lsb", "plugin"] as const;
/** Found only with their class before the name: otherwise they would hide scripts of the same name. */
const NAMED_CLASSES = ["ocf", "systemd"] as const;
type ResourceClass = (typeof CLASSES)[number];

interface ResourceName {
  readonly class: string | undefined;
  readonly name: string;
  /** Everything behind the first `::`, unsplit: an IPv6 address may hold `::` itself. */
  readonly rest: string | undefined;
}

function splitName(text: string): ResourceName {
  const [, className, afterClass] = /^([A-Za-z][A-Za-z0-9_-]*):(?!:)(.*)$/.exec(text) ?? [];
  const body = afterClass ?? text;
  const split = body.indexOf("::");
  return {
    class: className,
    name: split < 0 ? body : body.slice(0, split),
    rest: split < 0 ? undefined : body.slice(split + 2),
  };
}

/** haresources has no empty arguments. */
function argumentsOf({ rest }: ResourceName, listed: readonly string[]): readonly string[] {
  return [...(rest?.split("::").filter((argument) => argument !== "") ?? []), ...listed];
}

/** The native agent of that name, with or without `native:` before it. */
export function nativeAgent(text: string): string | undefined {
  return NATIVE_AGENTS.get(text.replace(/^native:/, ""));
}

function resolveAddress(text: string, lookup: ResourceLookup): Resolution {
  const parsed = parseAddressResource(text);
  if (!parsed.ok) return { ok: false, code: "resource.address-invalid", message: parsed.message };
  const address = {
    ok: true,
    agent: "ipaddr",
    resolvesTo: "native:ipaddr",
    address: parsed.address,
  } as const;
  if (parsed.interface === undefined) return { ...address, args: [parsed.text] };
  const name = lookup.interfaceCalled(parsed.interface);
  return { ...address, interface: name, args: [parsed.text.replace(`/${parsed.interface}`, `/${name}`)] };
}

/** An address is the only argument, whatever `::` it contains. */
function resolveSoleAddress(words: readonly string[], lookup: ResourceLookup): Resolution {
  if (words.length <= 1) return resolveAddress(words[0] ?? "", lookup);
  const message = `a virtual IP takes no further arguments; write a single one, such as ${ADDRESS_FORM}`;
  return { ok: false, code: "resource.address-invalid", message };
}

function resolveNative(
  name: ResourceName,
  listed: readonly string[],
  lookup: ResourceLookup,
): Resolution | undefined {
  const agent = NATIVE_AGENTS.get(name.name);
  if (agent === undefined) return undefined;
  if (agent === "ipaddr") return resolveSoleAddress([name.rest ?? [], listed].flat(), lookup);
  const args = argumentsOf(name, listed);
  const native = { ok: true, agent, args, resolvesTo: `native:${agent}` } as const;
  if (agent !== FORMER_SCRIPT || name.class !== undefined) return native;
  if (hasOwnScript(agent, lookup)) return undefined;
  // There Debian's script starts the unit, and certificate hooks rely on `systemctl reload`.
  const hasSystemd = args.length === 0 && lookup.namesIn("/run/systemd").includes("system");
  const script = hasSystemd ? resolveScript("lsb", name, args, lookup) : undefined;
  return script?.ok === true ? { ...script, canHandOver: true } : native;
}

/** The native agent replaces only the init script of Debian's package, whose work it does. */
function hasOwnScript(name: string, lookup: ResourceLookup): boolean {
  const initScript = join(lookup.initDirectory, name);
  if (lookup.isExecutableFile(join(lookup.resourceDirectory, name))) return true;
  return lookup.isExecutableFile(initScript) && !lookup.isAsPackaged(initScript);
}

function resolveScript(
  kind: "heartbeat" | "lsb",
  name: ResourceName,
  args: readonly string[],
  lookup: ResourceLookup,
): Resolution | undefined {
  const directory = kind === "heartbeat" ? lookup.resourceDirectory : lookup.initDirectory;
  const path = join(directory, name.name);
  if (!lookup.isExecutableFile(path)) return undefined;
  return { ok: true, agent: kind, args: [name.name, ...args], resolvesTo: `${kind}:${path}` };
}

export function ofPlugin(agent: string, args: readonly string[]): Resolution {
  return { ok: true, agent, args, resolvesTo: `plugin:${agent}` };
}

function notFound(
  text: string,
  name: string,
  tried: readonly ResourceClass[],
  lookup: ResourceLookup,
): Resolution {
  const { pluginAgents = [] } = lookup;
  const places: Readonly<Record<ResourceClass, string>> = {
    native: `the native agents (${[...NATIVE_AGENTS.keys()].filter((agent) => agent !== "ipaddr").join(", ")})`,
    heartbeat: lookup.resourceDirectory,
    lsb: lookup.initDirectory,
    plugin: `the agents of plugins (${pluginAgents.join(", ") || "none"})`,
  };
  const native = tried.includes("native")
    ? nearestWord(name, [...NATIVE_AGENTS.keys(), ...pluginAgents])
    : undefined;
  const bare = name.replace(/\.service$/, "");
  const plain = bare !== name && resolveResource(bare, lookup).ok ? bare : undefined;
  const unit = resolveUnit(`systemd:${name}`, lookup).ok ? `systemd:${name}` : undefined;
  const nearest =
    (lookup.namesIn("/run/systemd").includes("system") ? unit : undefined) ?? plain ?? unit ?? native;
  const advice =
    nearest === undefined
      ? "install its package, or put an executable script there"
      : `did you mean "${nearest}"?`;
  const where = tried.map((kind) => places[kind]).join(", ");
  const message = `there is no agent for "${text}" (searched for ${name} in ${where}); ${advice}`;
  return { ok: false, code: "resource.not-found", message };
}

function isClass(text: string): text is ResourceClass {
  return CLASSES.some((known) => known === text);
}

/** What `text`, a resource as in haresources, means on this machine. The arguments in `listed` follow those in the text, and stay as they are. */
export function resolveResource(
  text: string,
  lookup: ResourceLookup,
  listed: readonly string[] = [],
): Resolution {
  if (looksLikeAddress(text)) return resolveSoleAddress([text, ...listed], lookup);
  const name = splitName(text);
  if (name.class === "ocf") return resolveOcf(text, lookup, listed);
  if (name.class === "systemd") return resolveUnit(text, lookup, listed);
  if (name.class !== undefined && !isClass(name.class)) {
    const hint = didYouMean(name.class, [...CLASSES, ...NAMED_CLASSES]);
    const message = `there is no class "${name.class}" of agents; write native:, heartbeat: (resource.d), lsb: (init.d), plugin:, ocf:PROVIDER: or systemd: before the name${hint}`;
    return { ok: false, code: "resource.class-unknown", message };
  }
  if (name.class === "native" && looksLikeAddress(text.slice("native:".length))) {
    return resolveSoleAddress([text.slice("native:".length), ...listed], lookup);
  }
  if (name.name === "" || name.name.startsWith(".") || name.name.includes("/")) {
    const message = `"${text}" is not the name of a script; write NAME or NAME::ARGUMENT, without slashes`;
    return { ok: false, code: "resource.name-invalid", message };
  }
  const args = argumentsOf(name, listed);
  const usual = CLASSES.filter((kind) => kind !== "plugin" || lookup.pluginAgents?.length);
  const tried = name.class === undefined ? usual : [name.class];
  for (const kind of tried) {
    if (kind === "plugin" && lookup.pluginAgents?.includes(name.name)) return ofPlugin(name.name, args);
    if (kind === "plugin") break;
    const found =
      kind === "native" ? resolveNative(name, listed, lookup) : resolveScript(kind, name, args, lookup);
    if (found !== undefined) return found;
  }
  return notFound(text, name.name, tried, lookup);
}

/** The resource as one word of haresources. Undefined: its arguments would not be read back as they are. */
export function haResourcesWord(text: string, listed: readonly string[]): string | undefined {
  if (listed.length === 0) return text;
  const rest = listed.join("::");
  const read =
    nativeAgent(text) === "ipaddr"
      ? [rest]
      : text.startsWith("ocf:")
        ? splitParameters(rest)
        : rest.split("::");
  const isKept = listed.every((argument, index) => argument === read[index] && /^[^\s#\\]+$/.test(argument));
  return isKept ? `${text}::${rest}` : undefined;
}

const NAME = /^[A-Za-z0-9_][A-Za-z0-9_.+-]*$/;
const PARAMETER = /^([A-Za-z_][A-Za-z0-9_-]*)=(.*)$/s;

/** An agent of OCF and its parameters: `ocf:heartbeat:Filesystem::device=/dev/sda1::directory=/data`. */
function resolveOcf(text: string, lookup: ResourceLookup, listed: readonly string[]): Resolution {
  const body = text.slice("ocf:".length);
  const split = body.indexOf("::");
  const [name, rest] = split < 0 ? [body, undefined] : [body.slice(0, split), body.slice(split + 2)];
  const [provider, type, ...surplus] = name.split(":");
  if (
    provider === undefined ||
    type === undefined ||
    surplus.length > 0 ||
    !NAME.test(provider) ||
    !NAME.test(type)
  ) {
    const advice = type === undefined && NAME.test(name) ? `, e.g. ocf:heartbeat:${name}` : "";
    return invalidOcfName(
      `"${text}" is not an OCF agent; write ocf:PROVIDER:TYPE::NAME=VALUE::NAME=VALUE${advice}`,
    );
  }
  const parameters: Record<string, string> = {};
  for (const word of [...splitParameters(rest), ...listed]) {
    const [, key, value] = PARAMETER.exec(word) ?? [];
    if (key === undefined || value === undefined)
      return invalidOcfName(
        `"${word}" in "${text}" is not a parameter; write NAME=VALUE, because OCF agents have only named parameters`,
      );
    if (Object.hasOwn(parameters, key))
      return invalidOcfName(`"${text}" has the parameter ${key} twice; delete one of the two`);
    parameters[key] = value;
  }
  const path = join(lookup.ocfDirectory, provider, type);
  if (!lookup.isExecutableFile(path)) return ocfAgentNotFound(text, provider, type, lookup);
  return { ok: true, agent: "ocf", args: [provider, type], parameters, resolvesTo: `ocf:${path}` };
}

/** At each `::` that a parameter follows: a value may be an IPv6 address. */
function splitParameters(text: string | undefined): readonly string[] {
  return text ? text.split(/::(?=[A-Za-z_][A-Za-z0-9_-]*=)/) : [];
}

function invalidOcfName(message: string): Resolution {
  return { ok: false, code: "resource.name-invalid", message };
}

function ocfAgentNotFound(text: string, provider: string, type: string, lookup: ResourceLookup): Resolution {
  const providers = lookup.namesIn(lookup.ocfDirectory);
  const message = `there is no agent for "${text}", because there is no `;
  const advice = "install its package (Debian has most agents in resource-agents)";
  const answer = (reason: string): Resolution => {
    return { ok: false, code: "resource.not-found", message: `${message}${reason}` };
  };
  if (!providers.includes(provider)) {
    const hint = didYouMean(provider, providers) || `; ${advice}`;
    return answer(`provider "${provider}" in ${lookup.ocfDirectory}${hint}`);
  }
  const types = lookup.namesIn(join(lookup.ocfDirectory, provider)).filter((one) => NAME.test(one));
  const nearest = nearestWord(type, types);
  const hint = nearest === undefined ? advice : `did you mean "ocf:${provider}:${nearest}"?`;
  return answer(`agent ${join(lookup.ocfDirectory, provider, type)}; ${hint}`);
}

const UNIT = /^[A-Za-z0-9:_.\\@][A-Za-z0-9:_.\\@-]*$/;
const SUFFIX = /\.(service|socket|mount|automount|swap|target|path|timer|slice)$/;

/** A unit of systemd: `systemd:nginx.service`. Without a suffix a service is meant. */
function resolveUnit(text: string, lookup: ResourceLookup, listed: readonly string[] = []): Resolution {
  const [name = "", ...words] = text.slice("systemd:".length).split("::");
  const unit = SUFFIX.test(name) ? name : `${name}.service`;
  if (!UNIT.test(name) || /@\.[a-z]+$/.test(unit)) {
    const message = `"${text}" is not a unit of systemd; write systemd:NAME.service, or systemd:NAME@INSTANCE.service for a template`;
    return { ok: false, code: "resource.name-invalid", message };
  }
  if (words.length + listed.length > 0) {
    const message = `"${text}" has arguments, which a unit of systemd cannot have; use an instance or a drop-in file instead`;
    return { ok: false, code: "resource.name-invalid", message };
  }
  const files = new Set(lookup.unitDirectories.flatMap((directory) => lookup.namesIn(directory)));
  // The file of an instance is that of its template.
  // The unit that systemd makes for an init script is missing during each `daemon-reload`.
  const isGenerated = (): boolean =>
    lookup.namesIn("/run/systemd").includes("system") &&
    lookup.isExecutableFile(join(lookup.initDirectory, unit.replace(/\.service$/, "")));
  if (!files.has(unit) && !files.has(templateOf(unit)) && !isGenerated()) {
    // The common suffix would make any two short names look alike.
    const services = [...files].flatMap((file) => /^(.+)\.service$/.exec(file)?.[1] ?? []);
    const nearest = nearestWord(unit.replace(/\.service$/, ""), services);
    const advice =
      nearest === undefined
        ? "install it and its program, then run this command again"
        : `did you mean "${nearest}.service"?`;
    const message = `the unit ${unit} is not installed on this machine; ${advice}`;
    return { ok: false, code: "resource.not-found", message };
  }
  return { ok: true, agent: "systemd", args: [unit], resolvesTo: `systemd:${unit}` };
}

/** Returns `name@.service` for `name@instance.service`, and the name of any other unit unchanged. */
function templateOf(unit: string): string {
  const at = unit.indexOf("@");
  const dot = unit.lastIndexOf(".");
  return at < 0 || dot < at ? unit : `${unit.slice(0, at + 1)}${unit.slice(dot)}`;
}

type AddressResource =
  | {
      readonly ok: true;
      /** Lower-case, for telling whether two resources are the same address. */
      readonly address: string;
      /** Without the alias: `eth0` for `eth0:0`. */
      readonly interface?: string;
      /** As agents read it: a dotted mask has become a prefix length. */
      readonly text: string;
    }
  | { readonly ok: false; readonly message: string };

const ADDRESS_FORM = "ADDRESS/24/eth0";
/** IFNAMSIZ without its terminator. */
const MAX_LABEL = 15;

/** Prefix length of a dotted mask, or undefined when it is none. */
function prefixOfMask(mask: string): number | undefined {
  if (!isIPv4(mask)) return undefined;
  const bits = mask
    .split(".")
    .map((part) => Number(part).toString(2).padStart(8, "0"))
    .join("");
  return /^1*0*$/.test(bits) ? bits.replaceAll("0", "").length : undefined;
}

function invalidAddress(message: string): AddressResource {
  return { ok: false, message };
}

/** Whether the text has the form of an address, so that it needs no script name. */
export function looksLikeAddress(text: string): boolean {
  if (/^\d+\.\d+\.\d+\.\d+/.test(text)) return true;
  const [head = ""] = text.split("/");
  // `name::1` is a script with an argument; `2001:db8::1` and `fe80::1/64` can only be addresses.
  return isIP(head) === 6 && (text.includes("/") || /[^:]:[^:]/.test(head));
}

export function parseAddressResource(text: string): AddressResource {
  const parts = text.split("/");
  const [address = "", bits, third, fourth] = parts;
  const family = isIP(address);
  if (family === 0) return invalidAddress(`"${address}" is not an IP address; write e.g. ${ADDRESS_FORM}`);
  if (parts.length > 4) return invalidAddress(`the virtual IP has too many slashes; write ${ADDRESS_FORM}`);
  const most = family === 4 ? 32 : 128;
  const prefix = bits === undefined || /^\d{1,3}$/.test(bits) ? Number(bits ?? most) : prefixOfMask(bits);
  if (prefix === undefined || prefix > most || prefix === 0) {
    return invalidAddress(
      `"${bits}" is not a prefix length; write a number from 1 to ${most} after the address`,
    );
  }
  const thirdIsBroadcast = third !== undefined && /^\d/.test(third);
  const nic = thirdIsBroadcast ? undefined : third;
  const broadcast = thirdIsBroadcast ? third : fourth;
  if (thirdIsBroadcast && fourth !== undefined) {
    return invalidAddress(
      `the name of an interface cannot begin with a digit; write ${ADDRESS_FORM}/BROADCAST`,
    );
  }
  if (broadcast !== undefined && (family === 6 || !isIPv4(broadcast))) {
    return invalidAddress(`"${broadcast}" is not an IPv4 broadcast address; correct it, or delete it`);
  }
  const [device] = nic?.split(":") ?? [];
  if (nic !== undefined && (!/^[^\s:]+(:[^\s:]+)?$/.test(nic) || nic.length > MAX_LABEL)) {
    return invalidAddress(
      `"${nic}" cannot be the name of an interface; write e.g. eth0, or eth0:0 with an alias`,
    );
  }
  const rest = parts.slice(2);
  return {
    ok: true,
    address: address.toLowerCase(),
    ...(device !== undefined && { interface: device }),
    text: bits === undefined ? text : [address, String(prefix), ...rest].join("/"),
  };
}
