// The parameters of an nginx resource. They are given by name, or in haresources as `nginx::FILE::NAME=VALUE::…`.
import type { ResourceSpec } from "@systole/sdk";
import { httpUrl, statusPattern, USUAL_STATUS } from "@systole/sdk/node";

/** One parameter, as `systole agents describe` and the README list it. */
export interface ParameterDescription {
  readonly name: string;
  /** The form of its value. */
  readonly form: string;
  /** The default value; empty if the parameter has none. */
  readonly default: string;
  readonly about: string;
}

export const NGINX_PARAMETERS: readonly ParameterDescription[] = [
  {
    name: "configfile",
    form: "absolute path",
    default: "as built into nginx",
    about: "The configuration file. In haresources it can also be the first argument, without a name.",
  },
  {
    name: "httpd",
    form: "absolute path",
    default: "nginx in PATH, then in usual directories",
    about: "The nginx binary.",
  },
  {
    name: "check",
    form: "http or https URL",
    default: "",
    about:
      "A page that is requested at each start and status. nginx must listen on its port. A host name is sent as Host and not resolved.",
  },
  {
    name: "expect-status",
    form: "codes and classes, e.g. 204,3xx",
    default: "2xx,3xx",
    about: "Status codes of `check` that count as success.",
  },
  {
    name: "expect-body",
    form: "text",
    default: "",
    about: "Text that must occur in the first 64 KiB of the page of `check`.",
  },
  {
    name: "stub-status",
    form: "http or https URL",
    default: "",
    about:
      "The page of nginx's module stub_status. It must be valid. The log reports connections that nginx drops.",
  },
  {
    name: "check-timeout",
    form: "duration, 50ms to 15s",
    default: "2s",
    about: "Time limit of each check.",
  },
  {
    name: "warm",
    form: "true or false",
    default: "false",
    about: "Keeps nginx running on the standby node too, so that a takeover does not have to start it.",
  },
  {
    name: "reload",
    form: "never or on-change",
    default: "never",
    about:
      "With on-change, a status check loads a changed configuration, provided that `nginx -t` accepts it.",
  },
  {
    name: "drain",
    form: "duration, 0 to 50s",
    default: "0",
    about:
      "How long a stop waits for requests in progress, while new requests are still served. Must be shorter than the time limit of the stop.",
  },
];

export interface NginxParameters {
  /** Undefined: the default that is built into the binary. */
  readonly configFile: string | undefined;
  /** Undefined: nginx is searched on the node. */
  readonly httpd: string | undefined;
  readonly check: URL | undefined;
  readonly expectStatus: RegExp;
  readonly expectBody: string | undefined;
  readonly stubStatus: URL | undefined;
  readonly checkTimeoutMs: number;
  readonly warm: boolean;
  readonly reloadOnChange: boolean;
  readonly drainMs: number;
}

const NAMES: ReadonlySet<string> = new Set(NGINX_PARAMETERS.map(({ name }) => name));
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, "": 1000 };
const DEFAULT_CHECK_TIMEOUT_MS = 2000;

/** Reads the parameters of a resource. An invalid value is reported as a problem, and the default is used in its place. */
export function readParameters(resource: ResourceSpec): {
  readonly parameters: NginxParameters;
  readonly problems: readonly string[];
} {
  const problems: string[] = [];
  const given = namedValues(resource, problems);
  /** Returns the parsed value. An invalid one is reported with the form that `NGINX_PARAMETERS` describes. */
  const read = <Value>(name: string, parse: (text: string) => Value | undefined): Value | undefined => {
    const text = given.get(name);
    if (text === undefined) return undefined;
    const value = parse(text);
    if (value === undefined) problems.push(`${name}=${text}: write ${formOf(name)}`);
    return value;
  };
  const parameters: NginxParameters = {
    configFile: given.get("configfile"),
    httpd: given.get("httpd"),
    check: read("check", httpUrl),
    expectStatus: read("expect-status", statusPattern) ?? USUAL_STATUS,
    expectBody: given.get("expect-body"),
    stubStatus: read("stub-status", httpUrl),
    checkTimeoutMs: read("check-timeout", (text) => durationMs(text, 50, 15_000)) ?? DEFAULT_CHECK_TIMEOUT_MS,
    warm:
      read("warm", choice({ true: true, yes: true, on: true, false: false, no: false, off: false })) ?? false,
    reloadOnChange: read("reload", choice({ "on-change": true, never: false })) ?? false,
    drainMs: read("drain", (text) => durationMs(text, 0, 50_000)) ?? 0,
  };
  for (const name of ["expect-status", "expect-body"]) {
    if (given.has(name) && !given.has("check"))
      problems.push(`${name} applies to the page of check; add check=URL`);
  }
  return { parameters, problems };
}

/** Combines arguments and named parameters. An empty value counts as absent. */
function namedValues({ args, parameters }: ResourceSpec, problems: string[]): ReadonlyMap<string, string> {
  const given = new Map<string, string>();
  const put = (name: string, value: string): void => {
    const before = given.get(name);
    if (!NAMES.has(name)) problems.push(`nginx has no parameter ${name}; it has ${[...NAMES].join(", ")}`);
    else if (before !== undefined && before !== value)
      problems.push(`${name} is given as ${before} and as ${value}: keep one of them`);
    else if (value !== "") given.set(name, value);
  };
  for (const [index, arg] of args.entries()) {
    const [, name, value] = /^([a-z-]+)=(.*)$/s.exec(arg) ?? [];
    if (name !== undefined && value !== undefined) put(name, value);
    else if (index === 0) put("configfile", arg);
    else
      problems.push(
        `argument ${index + 1}, ${arg}: write NAME=VALUE; only the first may be a bare configuration file`,
      );
  }
  for (const [name, value] of Object.entries(parameters)) put(name, value);
  return given;
}

function formOf(name: string): string {
  return NGINX_PARAMETERS.find((parameter) => parameter.name === name)?.form ?? "";
}

function choice<Value>(values: Readonly<Record<string, Value>>): (text: string) => Value | undefined {
  return (text) => (Object.hasOwn(values, text) ? values[text] : undefined);
}

/** Parses a duration. A number without a unit is in seconds, as in ha.cf. */
function durationMs(text: string, minMs: number, maxMs: number): number | undefined {
  const [, digits, unit = ""] = /^(\d{1,6})(ms|s)?$/.exec(text) ?? [];
  const value = Number(digits) * (UNIT_MS[unit] ?? Number.NaN);
  return value >= minMs && value <= maxMs ? value : undefined;
}
