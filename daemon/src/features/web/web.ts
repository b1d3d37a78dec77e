// `systole web`: a process of its own, without privileges, that answers load balancers, Prometheus and programs about this node.
import { isIP } from "node:net";
import { errorText, errnoOf } from "@systole/core/errors";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { ClusterWatch } from "./cluster-watch.js";
import { PageApi } from "./page-api.js";
import { admitsEverybody, WebConfigFile, type WebConfig } from "./web-config.js";
import { WebServer } from "./web-server.js";

export interface WebOptions {
  readonly runDir: string;
  readonly listen: string;
  readonly webConfig?: string;
  readonly allowHost?: readonly string[];
  readonly operator?: readonly string[];
}

const PLACE = /^(?:\[([0-9a-fA-F:.]+)\]|([^:\s]*)):(\d{1,5})$/;

/** Serves until `signal` aborts. Returns the exit code. */
export async function web(options: WebOptions, { out, err }: Terminal, signal: AbortSignal): Promise<number> {
  const say = (sentence: string): void => err.write(`systole web: ${sanitize(sentence)}\n`);
  const [, address6, address4, port] = PLACE.exec(options.listen) ?? [];
  const address = address6 ?? address4;
  if (address === undefined || Number(port) > 65_535) {
    say(`--listen ${options.listen}: write an address and a port, as in --listen 127.0.0.1:9664`);
    return EXIT_CODES.usage;
  }
  const config = new WebConfigFile(options.webConfig, say);
  if (!isLoopback(address)) {
    if (admitsEverybody(config.current())) {
      say(
        `every host could read the state of the cluster at ${options.listen}. Ask for a password or a certificate with --web-config FILE, or listen on 127.0.0.1`,
      );
      return EXIT_CODES.usage;
    }
    if (config.current().tls === undefined)
      say("passwords cross the network in clear text; add tls_server_config to the web configuration file");
  }
  const operators = options.operator ?? [];
  const objection = objectionTo(operators, config.current());
  if (objection !== undefined) {
    say(objection);
    return EXIT_CODES.usage;
  }
  const watch = new ClusterWatch(options.runDir);
  const api = new PageApi({ watch, runDirectory: options.runDir, signal, operators, say });
  const server = new WebServer({ watch, api, config, hosts: options.allowHost ?? [] });
  try {
    out.write(`systole web listens on ${await server.listen(Number(port), address)}\n`);
  } catch (error) {
    say(reasonNotToListen(options.listen, error));
    return EXIT_CODES.error;
  }
  await watch.follow(signal, say);
  await server.close();
  return EXIT_CODES.ok;
}

function objectionTo(operators: readonly string[], config: WebConfig): string | undefined {
  if (operators.length > 0 && admitsEverybody(config))
    return "--operator needs a password or a certificate, because every user of this machine could act otherwise; add --web-config FILE";
  const unknown = operators.find((name) => config.users.size > 0 && !config.users.has(name));
  return (
    unknown &&
    `--operator ${unknown}: the web configuration file has no such user; add it to basic_auth_users`
  );
}

function isLoopback(address: string): boolean {
  return address === "localhost" || address === "::1" || (isIP(address) === 4 && address.startsWith("127."));
}

function reasonNotToListen(place: string, error: unknown): string {
  const code = errnoOf(error);
  if (code === "EADDRINUSE")
    return `another program listens on ${place}, perhaps ha_cluster_exporter; stop it, or choose another port with --listen`;
  if (code === "EADDRNOTAVAIL") return `this machine does not have the address of ${place}`;
  return `cannot listen on ${place}: ${errorText(error)}`;
}
