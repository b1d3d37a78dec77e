// Ports that tell load balancers, without a password, whether this node serves a group. They have servers of their own, so that no request can reach
// the web UI, the metrics or the API, and they say only yes or no: a group that does not exist and a daemon that does not answer are a no.
import type { IncomingMessage } from "node:http";
import { errorText } from "@systole/core/errors";
import { type Machine, type OpenPort, pause, type Socket } from "@systole/daemon/internal/host";
import type { ClusterWatch } from "./cluster-watch.js";
import { groupIn } from "./health-checks.js";
import { HttpListener, listen, placeOf, type Place } from "./listener.js";
import { servesHere } from "./metrics.js";
import type { WebConfig } from "./web-config.js";

/** The interval at which a TCP port asks the daemon whether it should be open. */
const ASK_EVERY_MS = 250;

export interface Probe {
  /** Resolves to its URL. Rejects if the port cannot be used. */
  open(): Promise<string>;
  /** Work that goes on until `signal` aborts. */
  follow?(signal: AbortSignal, logError: (reason: string) => void): Promise<void>;
  reconfigure?(config: WebConfig): void;
  close(): Promise<void>;
}

/** The probe for an argument of `--probe`, or a sentence that says what is wrong with it. */
export function probeAt(
  machine: Machine,
  url: string,
  watch: ClusterWatch,
  config: WebConfig,
): Probe | string {
  const [, scheme, where = "", group] = /^(https?|tcp):\/\/([^/]*)(?:\/(.+)?)?$/.exec(url) ?? [];
  const place = placeOf(where);
  if (place === undefined || (scheme === "tcp") !== (group !== undefined))
    return "write http://:PORT, https://:PORT or tcp://:PORT/GROUP, with an address before the port if you want only one";
  if (group !== undefined) return tcpProbe(machine, place, group, watch);
  if (scheme === "https" && config.tls === undefined)
    return "HTTPS needs a certificate; add tls_server_config to the file of --web-config, or use http://";
  return httpProbe(machine, place, scheme === "https" ? config.tls : undefined, watch);
}

function httpProbe(machine: Machine, place: Place, tls: WebConfig["tls"], watch: ClusterWatch): Probe {
  const listener = new HttpListener(machine, tls && { ...tls, requestCert: false }, (request, response) => {
    void statusFor(request, watch)
      .catch(() => 503)
      .then((status) =>
        response
          .writeHead(status, { "cache-control": "no-store", connection: "close", "content-length": 0 })
          .end(),
      );
  });
  return {
    open: () => listener.listen(place),
    reconfigure: (config) => listener.renew(config.tls),
    close: () => listener.close(),
  };
}

async function statusFor({ url = "/" }: IncomingMessage, watch: ClusterWatch): Promise<number> {
  const group = groupIn(new URL(url, "http://host.invalid").pathname);
  if (group === undefined) return 404;
  return servesHere((await watch.seen()).status, group) === true ? 200 : 503;
}

/** The port accepts connections only while this node serves the group. */
function tcpProbe(machine: Machine, place: Place, group: string, watch: ClusterWatch): Probe {
  // Resumed, because closing a socket with unread bytes resets the connection, which a load balancer takes for a no.
  const accept = (socket: Socket): void =>
    socket
      .on("error", () => undefined)
      .resume()
      .destroySoon();
  let port: OpenPort | undefined;
  const open = (): Promise<string> =>
    listen(place, async (at) => (port = await machine.sockets.listen(at, accept)).bound);
  const close = async (): Promise<void> => {
    void port?.close();
    port = undefined;
  };
  const adjust = async (): Promise<void> => {
    const serves = await watch.seen().then(
      ({ status }) => servesHere(status, group),
      () => false,
    );
    if (serves !== true) await close();
    else if (port === undefined) await open();
    if (serves === undefined)
      throw new Error(`there is no group ${group}, so port ${place.port} stays closed; correct --probe`);
  };
  return {
    // Tries the port now, so that a conflict does not wait for a failover to show.
    open: async () => `tcp://${await open().finally(close)}/${group}`,
    async follow(signal, logError) {
      let lastError = "";
      while (!signal.aborted) {
        const reason = await adjust().then(() => "", errorText);
        if (reason !== "" && reason !== lastError) logError(reason);
        lastError = reason;
        await pause(machine.clock, ASK_EVERY_MS, signal);
      }
    },
    close,
  };
}
