// Serves what `systole web` offers over HTTP: health checks, metrics, the status and events of the cluster, and the web UI.
import type { IncomingMessage, ServerResponse } from "node:http";
import { isIP } from "node:net";
import type { TLSSocket } from "node:tls";
import { errorText } from "@systole/core/errors";
import { every, type Machine, type Socket } from "@systole/daemon/internal/host";
import type { ClusterWatch, Seen } from "./cluster-watch.js";
import { exposition, EXPOSITION_TYPE, flag, type Family } from "./exposition.js";
import { condition, groupIn, liveness, readiness, serving, type HealthAnswer } from "./health-checks.js";
import { HttpListener } from "./listener.js";
import { groupNames, nodeMetrics } from "./metrics.js";
import { pacemakerMetrics } from "./pacemaker-metrics.js";
import type { UiApi } from "./ui-api.js";
import { uiFile, startPage } from "./ui-files.js";
import { shownEventOf } from "./ui-timelines.js";
import { Passwords } from "./passwords.js";
import type { WebConfig, WebConfigFile } from "./web-config.js";

/** @limit Web server: Browsers and programs that follow the events. */
const MAX_STREAMS = 64;
/** The interval of keep-alives, because proxies close a connection that is idle for about a minute. */
const SIGN_OF_LIFE_MS = 15_000;
/** Bytes that may be buffered for a slow client; beyond that its connection is closed. */
const MAX_WAITING_BYTES = 1024 * 1024;

const JSON_TYPE = "application/json; charset=utf-8";
const TEXT_TYPE = "text/plain; charset=utf-8";
/** Forbids browsers to run, frame or cache a response. */
const HEADERS = {
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  // With `no-referrer`, some browsers hide the origin of the web UI's own requests.
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "x-frame-options": "deny",
};

const INDEX = `Systole. A browser shows the web UI here.

/live             200 if the daemon of this node answers
/ready            200 if this node can run groups
/health           200 if every group of the cluster is served
/group/NAME       200 if this node serves the group
/metrics          for Prometheus
/api/status       as \`systole status --json\`
/api/events       a stream of what \`systole events --follow --json\` prints
`;

interface Page {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface WebServerInit {
  readonly watch: ClusterWatch;
  readonly api: UiApi;
  readonly config: Pick<WebConfigFile, "current">;
  /** Names by which clients may call the server, besides addresses, this machine's own names and those of the certificate. */
  readonly hosts: readonly string[];
}

export class WebServer {
  readonly listener: HttpListener;
  readonly #passwords = new Passwords();
  readonly #hosts: ReadonlySet<string>;
  readonly #streams = new Set<ServerResponse>();

  constructor(
    private readonly machine: Machine,
    private readonly init: WebServerInit,
  ) {
    this.listener = new HttpListener(
      machine,
      init.config.current().tls,
      (request, response) => void this.#serve(request, response),
    );
    const own = machine.system.hostname().toLowerCase();
    this.#hosts = new Set([
      "localhost",
      own,
      own.split(".")[0] ?? own,
      ...init.hosts.map((name) => name.toLowerCase()),
    ]);
  }

  /** Clients must show their password again, because it may have been removed. A browser continues its stream without a gap. */
  reconfigure({ tls }: WebConfig): void {
    for (const stream of this.#streams) stream.destroy();
    this.listener.renew(tls);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const config = this.init.config.current();
    const send = (page: Page): void => answer(response, page, config.headers, request.method);
    try {
      const url = new URL(request.url ?? "/", "http://host.invalid");
      const path = url.pathname;
      const admitted = this.#refusal(request, path) ?? (await this.#admit(request, config));
      if (!("user" in admitted)) send(admitted);
      else if (this.init.api.methodOf(path) !== undefined) {
        const { status, value } = await this.init.api.answer(request, url, admitted.user);
        send({ status, type: JSON_TYPE, body: lineOf(value) });
      } else if (path !== "/api/events" || request.method !== "GET")
        send(await this.#page(path, request.headers.accept ?? ""));
      else if (this.#streams.size < MAX_STREAMS) this.#stream(request, response, config.headers);
      else send(text(503, `${MAX_STREAMS} clients follow the events, which is the limit`));
    } catch {
      send(text(400, "the request cannot be understood"));
    }
  }

  #refusal({ method = "GET", headers, socket }: IncomingMessage, path: string): Page | undefined {
    const methods = this.init.api.methodOf(path) === "POST" ? ["POST"] : ["GET", "HEAD", "OPTIONS"];
    const allow = methods.join(", ");
    if (!methods.includes(method))
      return { ...text(405, `this address accepts only ${allow}`), headers: { allow } };
    const host = nameIn(headers.host);
    if (host !== undefined && isIP(host) === 0 && !this.#hosts.has(host) && !isCertifiedFor(socket, host))
      return text(
        421,
        `this server does not answer for the name ${JSON.stringify(host)}; add it to its certificate, or with --allow-host`,
      );
    return undefined;
  }

  /** The user, or the answer that refuses the client. Without passwords, the user is the common name of a verified client certificate. */
  async #admit(
    { headers, socket }: IncomingMessage,
    { users }: WebConfig,
  ): Promise<Page | { readonly user: string | undefined }> {
    if (users === undefined) {
      const names =
        isSecure(socket) && socket.authorized ? socket.getPeerCertificate().subject?.CN : undefined;
      return { user: Array.isArray(names) ? names.join(", ") : names };
    }
    const admission = await this.#passwords.check(headers.authorization, users);
    if (typeof admission === "object") return admission;
    switch (admission) {
      case "busy":
        return { ...text(503, "too many passwords are being checked"), headers: { "retry-after": "1" } };
      case "refused":
        return {
          ...text(401, "a name and a password are needed"),
          headers: { "www-authenticate": 'Basic realm="Systole"' },
        };
    }
  }

  async #page(path: string, accepted: string): Promise<Page> {
    if (path === "/" && accepted.includes("text/html")) {
      const { policy, ...page } = startPage(this.machine.files);
      return { status: 200, ...page, headers: { "content-security-policy": policy } };
    }
    if (path === "/") return text(200, INDEX);
    const file = uiFile(this.machine.files, path);
    if (file !== undefined) return { status: 200, ...file };
    if (path === "/metrics")
      return { status: 200, type: EXPOSITION_TYPE, body: exposition(await this.#metrics()) };
    if (path === "/api/events") return text(200, "");
    const check = checkAt(path);
    if (path !== "/api/status" && check === undefined)
      return text(404, `there is no ${path}; the page / lists all addresses`);
    try {
      const seen = await this.init.watch.seen(path === "/api/status" || path === "/health");
      return check === undefined
        ? { status: 200, type: JSON_TYPE, body: lineOf(seen.status) }
        : checkPage(check(seen));
    } catch (error) {
      return checkPage({ status: 503, reason: errorText(error) });
    }
  }

  /** Without a daemon there is only `systole_up`. */
  async #metrics(): Promise<readonly Family[]> {
    const { watch } = this.init;
    const seen = await watch.seen(true).catch(() => undefined);
    const up: Family = {
      name: "systole_up",
      type: "gauge",
      help: "1 if the daemon of this node answers.",
      samples: [{ value: flag(seen !== undefined) }],
    };
    if (seen === undefined) return [up];
    const devices = watch.devices();
    const settings = await watch.settings().catch(() => undefined);
    const failing = seen.status.alerts.flatMap(({ name, node, about }) =>
      name === "cannot-fence" && node === undefined ? about.slice(1) : [],
    );
    return [
      up,
      ...nodeMetrics(seen, settings),
      {
        name: "systole_fence_device_up",
        type: "gauge",
        help: "1 if the fence device works, which is tested once a minute.",
        samples: (devices ?? []).map(({ name, problem }) => ({
          labels: { device: name },
          value: flag(problem === undefined && !failing.includes(name)),
        })),
      },
      ...watch.counters.families(groupNames(seen.status)),
      ...pacemakerMetrics(seen.status, devices === undefined ? undefined : devices.length > 0, settings),
    ];
  }

  /** Server-sent events. A browser that was disconnected names the last event that it has, and gets the next ones. */
  #stream(request: IncomingMessage, response: ServerResponse, headers: WebConfig["headers"]): void {
    this.#streams.add(response);
    response.writeHead(200, { ...HEADERS, ...headers, "content-type": "text/event-stream" });
    const send = (line: string): void => {
      if (response.writableLength > MAX_WAITING_BYTES) response.destroy();
      else response.write(`${line}\n\n`);
    };
    send(": the events of the cluster follow");
    const end = this.init.watch.listen(
      (entry) => {
        send(`id: ${entry.seq}\ndata: ${JSON.stringify(entry)}`);
        send(`event: told\ndata: ${JSON.stringify(shownEventOf(entry))}`);
      },
      afterSeqOf(request, this.init.watch),
    );
    const endSigns = every(this.machine.clock, SIGN_OF_LIFE_MS, () => send(":"));
    response.on("close", () => {
      this.#streams.delete(response);
      endSigns();
      end();
    });
  }
}

/** After which event a stream begins: the last one that the client has, or `?recent=N` before the latest. Undefined: only new events. */
function afterSeqOf({ headers, url = "" }: IncomingMessage, watch: ClusterWatch): number | undefined {
  const last = Number(headers["last-event-id"] ?? Number.NaN);
  if (Number.isSafeInteger(last)) return last;
  const recent = Number(/[?&]recent=(\d{1,4})(?:&|$)/.exec(url)?.[1] ?? 0);
  return recent === 0 ? undefined : watch.lastSeq - recent;
}

const CHECKS: Readonly<Record<string, (seen: Seen) => HealthAnswer>> = {
  "/live": liveness,
  "/ready": readiness,
  "/health": condition,
};

/** Throws URIError if the name of the group is not encoded correctly. */
function checkAt(path: string): ((seen: Seen) => HealthAnswer) | undefined {
  const group = groupIn(path);
  return group === undefined ? CHECKS[path] : (seen) => serving(seen, group);
}

function isCertifiedFor(socket: Socket, host: string): boolean {
  return isSecure(socket) && socket.getX509Certificate()?.checkHost(host) !== undefined;
}

/** The name in a `Host` header, without the port and in small letters. Old health checks send none. */
function nameIn(header: string | undefined): string | undefined {
  const [, name] =
    /^(?:\[([^\]]*)\]|([^:]*))(?::\d*)?$/.exec(header ?? "")?.filter((part) => part !== undefined) ?? [];
  return header === undefined ? undefined : (name ?? header).toLowerCase().replace(/\.$/, "");
}

function text(status: number, sentence: string): Page {
  return { status, type: TEXT_TYPE, body: sentence.endsWith("\n") ? sentence : `${sentence}\n` };
}

function checkPage({ status, reason, details }: HealthAnswer): Page {
  return { status, type: JSON_TYPE, body: lineOf({ ok: status === 200, reason, ...details }) };
}

function lineOf(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}

function answer(
  response: ServerResponse,
  { status, type, body, headers }: Page,
  common: WebConfig["headers"],
  method: string | undefined,
): void {
  if (response.headersSent) return void response.destroy();
  const length = Buffer.byteLength(body);
  response.writeHead(status, {
    ...HEADERS,
    ...common,
    "content-type": type,
    "content-length": length,
    ...headers,
  });
  response.end(method === "HEAD" ? undefined : body);
}

function isSecure(socket: object): socket is TLSSocket {
  return "encrypted" in socket;
}
