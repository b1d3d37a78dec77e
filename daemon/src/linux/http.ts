// The port `Http` on Linux.
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { connect } from "node:tls";
import { fetchTrusting, HttpClient, listen, readAuthority } from "@systole/sdk/functions/node";
import type { Http } from "../kit/machine.js";
import { PATIENT } from "./patient-connections.js";

export const LINUX_HTTP: Http = {
  fetchTrusting,
  listen,
  readAuthority,
  fingerprintAt,
  addressOf: async (host) => (await lookup(host)).address,
  post: (url, request, maxBytes) => {
    const client = new HttpClient(PATIENT);
    return client.fetch(url, { method: "POST", ...request }, maxBytes).finally(() => client.close());
  },
  statusAt: (url, hostname, userAgent, signal) =>
    new Promise((resolve, reject) => {
      const headers = { host: url.host, "user-agent": userAgent };
      // Certificates seldom name the address, and the answer is not used.
      const options = { hostname, headers, agent: false, rejectUnauthorized: false, signal };
      protocolOf(url)
        .get(url, options, (response) => resolve(response.destroy().statusCode ?? 0))
        .on("error", reject);
    }),
  server: (limits, tls, answer) =>
    tls === undefined ? http.createServer(limits, answer) : https.createServer({ ...limits, ...tls }, answer),
};

function protocolOf({ protocol }: URL): typeof http | typeof https {
  return protocol === "https:" ? https : http;
}

async function fingerprintAt(port: number, signal: AbortSignal): Promise<string | undefined> {
  // The caller compares the certificate itself, and nothing is sent.
  const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false }).on("error", () => undefined);
  return once(socket, "secureConnect", { signal })
    .then(
      () => socket.getPeerCertificate().fingerprint256,
      () => undefined,
    )
    .finally(() => socket.destroy());
}
