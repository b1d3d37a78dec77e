// A cloud for a lab. Its API and its metadata service listen on the gateway, which routes each address to the machine that the API names. The machines have
// no other way out.
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { Server } from "node:net";
import { text } from "node:stream/consumers";
import { GATEWAY } from "../lab-kit/cluster-files.js";
import type { Lab } from "../lab-kit/lab.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";

const PORTS = { api: 8080, metadata: 8169 } as const;
export const API_URL = `http://${GATEWAY}:${PORTS.api}`;
export const METADATA_URL = `http://${GATEWAY}:${PORTS.metadata}`;
/** Opens a port in the gateway's network, and passes it to this process. */
const OPEN_PORT = `const server = require("node:net").createServer().listen(Number(process.argv[1]), () => process.send("", server, () => process.exit()))`;

/** What the lab needs of a provider's mock. */
export interface Provider {
  /** Options of `systole init`. */
  readonly init: readonly string[];
  api(request: Request): Promise<Response>;
  /** Undefined: there is no such entry. */
  metadata(request: Request, node: string): Promise<string | undefined>;
  /** How the provider turns a call away. */
  refusal(status: 429 | 503): Response;
}

export class LabCloud {
  /** `flaky`: slow, and every third call is turned away. */
  health: "good" | "flaky" | "down" | "silent" = "good";
  /** The node whose calls of the API are turned away. */
  cutOff: string | undefined;
  /** Calls of the API, and of the metadata service. */
  readonly calls = { api: 0, metadata: 0 };
  /** Each change of a route. */
  readonly changes: { readonly address: string; readonly node: string | undefined; readonly atMs: number }[] =
    [];
  private routing: Promise<unknown> = Promise.resolve();

  constructor(readonly lab: Lab) {}

  async serve(provider: Provider): Promise<void> {
    const { lab } = this;
    await lab.gateway.must([
      "sh",
      "-c",
      "cd /proc/sys/net/ipv4; echo 1 > ip_forward; echo 0 | tee conf/*/send_redirects conf/*/rp_filter",
    ]);
    const nodeAt = (from: string): string =>
      lab.nodes.find(({ address }) => from.endsWith(address))?.name ?? "";
    await this.listen(PORTS.api, async (request, from) => {
      const call = (this.calls.api += 1);
      if (this.health === "silent") return new Promise(() => undefined);
      if (this.health === "down" || nodeAt(from) === this.cutOff) return provider.refusal(503);
      if (this.health === "flaky") await pause(200);
      return this.health === "flaky" && call % 3 === 0
        ? provider.refusal(call % 2 === 0 ? 429 : 503)
        : provider.api(request);
    });
    await this.listen(PORTS.metadata, async (request, from) => {
      this.calls.metadata += 1;
      const answer = await provider.metadata(request, nodeAt(from));
      return new Response(answer, { status: answer === undefined ? 404 : 200 });
    });
  }

  holderOf(address: string): string | undefined {
    return this.changes.findLast((one) => one.address === address)?.node;
  }

  /** Undefined: the gateway drops its packets. */
  route(address: string, node: string | undefined): void {
    const { lab } = this;
    const change = async (): Promise<void> => {
      if (node === this.holderOf(address)) return;
      const route = node === undefined ? ["blackhole", address] : [address, "via", lab.node(node).address];
      await lab.gateway.must(["ip", "route", "replace", ...route]);
      this.changes.push({ address, node, atMs: monotonicMs() });
    };
    // A change may come while the lab closes.
    this.routing = this.routing.then(change).catch(() => undefined);
  }

  private async listen(
    port: number,
    answer: (request: Request, from: string) => Promise<Response>,
  ): Promise<void> {
    const opener = this.lab.gateway.spawn(
      [process.execPath, "-e", OPEN_PORT, String(port)],
      ["ignore", "ignore", "inherit", "ipc"],
    );
    const [, socket] = (await once(opener, "message")) as [string, Server];
    const server = createServer((incoming, outgoing) => {
      requestOf(incoming)
        .then((request) => answer(request, incoming.socket.remoteAddress ?? ""))
        .then(async (response) =>
          outgoing
            .writeHead(response.status, Object.fromEntries(response.headers))
            .end(await response.text()),
        )
        .catch(() => outgoing.destroy());
    }).listen(socket);
    this.lab.onClose(() => server.close().closeAllConnections());
  }
}

async function requestOf(incoming: IncomingMessage): Promise<Request> {
  const { method = "GET", url = "", headers } = incoming;
  const body = await text(incoming);
  return new Request(`http://${headers.host}${url}`, {
    method,
    headers: headers as Record<string, string>,
    ...(body && { body }),
  });
}
