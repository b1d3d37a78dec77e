// `systole web`: a process of its own, without privileges, that answers load balancers, Prometheus and programs about this node.
import { isIP } from "node:net";
import { dirname } from "node:path";
import { errorText } from "@systole/core/errors";
import { EXIT_CODES, type Machine, sanitize, type Terminal } from "@systole/daemon/internal/host";
import { ClusterWatch } from "./cluster-watch.js";
import { placeOf, type Place } from "./listener.js";
import { UiApi } from "./ui-api.js";
import { probeAt, type Probe } from "./probes.js";
import { admitsEverybody, WebConfigFile, type WebConfig } from "./web-config.js";
import { WebServer } from "./web-server.js";

export interface WebOptions {
  readonly runDir: string;
  readonly listen: string;
  readonly webConfig?: string;
  readonly allowHost?: readonly string[];
  readonly operator?: readonly string[];
  readonly probe?: readonly string[];
}

/** Serves until `signal` aborts. Returns the exit code. */
export async function web(
  machine: Machine,
  options: WebOptions,
  { out, err }: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const say = (sentence: string): void => err.write(`systole web: ${sanitize(sentence)}\n`);
  const refuse = (sentence: string): number => {
    say(sentence);
    return EXIT_CODES.usage;
  };
  const place = placeOf(options.listen);
  if (place === undefined)
    return refuse(`--listen ${options.listen}: write an address and a port, as in --listen 127.0.0.1:9664`);
  const config = new WebConfigFile(machine, options.webConfig);
  const objection = objectionTo(options, place, config.current());
  if (objection !== undefined) return refuse(objection);
  const watch = new ClusterWatch(machine, options.runDir);
  const probes: Probe[] = [];
  for (const url of options.probe ?? []) {
    const probe = probeAt(machine, url, watch, config.current());
    if (typeof probe === "string") return refuse(`--probe ${url}: ${probe}`);
    probes.push(probe);
  }
  for (const warning of warningsOf(machine, options, place, config.current())) say(warning);
  const api = new UiApi(machine, {
    watch,
    runDirectory: options.runDir,
    signal,
    operators: options.operator ?? [],
    say,
  });
  const server = new WebServer(machine, { watch, api, config, hosts: options.allowHost ?? [] });
  const reconfigure = (changed: WebConfig): void => {
    for (const one of [server, ...probes]) one.reconfigure?.(changed);
  };
  try {
    const lines = [`systole web listens on ${await server.listener.listen(place)}\n`];
    for (const probe of probes) lines.push(`systole web answers probes on ${await probe.open()}\n`);
    out.write(lines.join(""));
    await Promise.all([
      watch.follow(signal, say),
      config.follow(signal, reconfigure, say),
      ...probes.flatMap((probe) => probe.follow?.(signal, say) ?? []),
    ]);
    return EXIT_CODES.ok;
  } catch (error) {
    say(errorText(error));
    return EXIT_CODES.error;
  } finally {
    await Promise.all([server.listener, ...probes].map((one) => one.close()));
  }
}

function objectionTo(
  { listen, operator: operators = [] }: WebOptions,
  place: Place,
  config: WebConfig,
): string | undefined {
  if (!isLoopback(place) && admitsEverybody(config))
    return `every host could read the state of the cluster at ${listen}. Ask for a password or a certificate with --web-config FILE, or listen on 127.0.0.1; a load balancer needs only --probe`;
  if (operators.length > 0 && admitsEverybody(config))
    return "--operator needs a password or a certificate, because every user of this machine could act otherwise; add --web-config FILE";
  const unknown = operators.find((name) => config.users?.has(name) === false);
  return (
    unknown &&
    `--operator ${unknown}: the web configuration file has no such user; add it to basic_auth_users`
  );
}

function* warningsOf(
  machine: Machine,
  { webConfig }: WebOptions,
  place: Place,
  { tls }: WebConfig,
): Iterable<string> {
  if (!isLoopback(place) && tls === undefined)
    yield "passwords cross the network in clear text; add tls_server_config to the web configuration file";
  if (webConfig !== undefined && dirname(webConfig) === machine.process.env["CREDENTIALS_DIRECTORY"])
    yield "LoadCredential= copies files only at the start, so a renewed certificate or a removed password needs a restart; use systole-web-files.service instead, as plugins/web/README.md describes";
}

function isLoopback({ address }: Place): boolean {
  return address === "localhost" || address === "::1" || (isIP(address) === 4 && address.startsWith("127."));
}
