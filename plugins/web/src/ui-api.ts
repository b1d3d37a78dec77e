// The requests of the web UI below /api: timelines, plans, simulations, and actions, which only operators may send.
import type { IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import { errorText } from "@systole/core/errors";
import * as v from "valibot";
import { askOperating, askReading, type Machine } from "@systole/daemon/internal/host";
import { type FenceDocument, offered, parseMoment } from "@systole/daemon/internal";
import { History, type HistoryDocument } from "@systole/history/port";
import type { ClusterWatch } from "./cluster-watch.js";
import { Action, Faults, SIMULATION_MS } from "./ui-questions.js";
import { Journals, Period, TimelineQuestion } from "./ui-timelines.js";

const MAX_BODY_BYTES = 16_384;
// The daemon has few connections, and health checks need some of them.
/** @limit Web server: Requests of the web UI that are under way. */
const MAX_UNDER_WAY = 8;
const ACTION_MS = 150_000;
const ANSWER_MS = 5000;

const NO_OPERATORS =
  "This web UI is read-only. Run the command, or allow actions with `systole web enable --actions`.";
const NO_SOCKET =
  "The daemon accepts no actions from `systole web`. Name a group of this program's user as `security.operators` in systole.yaml.";

export interface WebAccess {
  readonly mayAct: boolean;
  /** Why this user may not act, and how to change that. */
  readonly refusal?: string;
}

export interface Fencing {
  /** Absent: the devices have not answered yet. */
  readonly devices: ReturnType<ClusterWatch["devices"]>;
  readonly records: Extract<FenceDocument, { kind: "history" }>["records"];
}

export interface UiApiInit {
  readonly watch: ClusterWatch;
  readonly runDirectory: string;
  /** Aborts when the server ends. */
  readonly signal: AbortSignal;
  /** Users who may act. */
  readonly operators: readonly string[];
  /** Logs each action with its user. */
  readonly say: (sentence: string) => void;
}

interface Route {
  readonly method: "GET" | "POST";
  /** `input`: the query, or the body of a POST. */
  readonly answer: (input: unknown, user: string | undefined) => Promise<unknown>;
}

class Refusal extends Error {
  constructor(
    readonly status: number,
    reason: string,
  ) {
    super(reason);
  }
}

export class UiApi {
  readonly #routes: ReadonlyMap<string, Route>;
  #underWay = 0;

  constructor(
    private readonly machine: Machine,
    private readonly init: UiApiInit,
  ) {
    const { watch, runDirectory, signal } = init;
    const journals = new Journals(machine, runDirectory, signal);
    const get = (answer: Route["answer"]): Route => ({ method: "GET", answer });
    const post = (answer: Route["answer"]): Route => ({ method: "POST", answer });
    this.#routes = new Map([
      ["/api/access", get((_input, user) => this.#access(user))],
      ["/api/settings", get(() => watch.settings())],
      ["/api/upkeep", get(() => watch.ask({ kind: "upkeep" }, ANSWER_MS))],
      ["/api/served", get((input) => this.#served(valid(Period, input).since))],
      ["/api/fencing", get(() => this.#fencing())],
      ["/api/timeline", get((input) => journals.timelines(valid(TimelineQuestion, input)))],
      ["/api/history", get((input) => journals.events(valid(Period, input)))],
      ["/api/plan", post((input) => watch.ask({ kind: "plan", action: valid(Action, input) }, ANSWER_MS))],
      [
        "/api/what-if",
        post((input) => watch.ask({ kind: "what-if", ...valid(Faults, input) }, SIMULATION_MS + ANSWER_MS)),
      ],
      ["/api/actions", post((input, user) => this.#act(valid(Action, input), user))],
    ]);
  }

  /** Undefined: the path is not one of the web UI. */
  methodOf(path: string): Route["method"] | undefined {
    return this.#routes.get(path)?.method;
  }

  /** `user`: the authenticated name. Never rejects. */
  async answer(
    request: IncomingMessage,
    url: URL,
    user: string | undefined,
  ): Promise<{ readonly status: number; readonly value: unknown }> {
    this.#underWay += 1;
    try {
      if (this.#underWay > MAX_UNDER_WAY)
        throw new Refusal(
          503,
          `${MAX_UNDER_WAY} requests of the web UI are under way; try again in a moment`,
        );
      if (isFromOtherSite(request))
        throw new Refusal(403, "pages of other sites may not send requests to this server");
      const input = request.method === "POST" ? await bodyOf(request) : Object.fromEntries(url.searchParams);
      return { status: 200, value: await this.#routes.get(url.pathname)?.answer(input, user) };
    } catch (error) {
      const reason = errorText(error);
      return { status: error instanceof Refusal ? error.status : 503, value: { ok: false, reason } };
    } finally {
      this.#underWay -= 1;
    }
  }

  async #access(user: string | undefined): Promise<WebAccess> {
    const { operators, runDirectory, watch } = this.init;
    if (operators.length === 0) return { mayAct: false, refusal: NO_OPERATORS };
    if (user === undefined || !operators.includes(user))
      return {
        mayAct: false,
        refusal: "Your user may only read. Run the command, or log in as an operator.",
      };
    const answer = await askOperating(
      this.machine,
      runDirectory,
      { command: "ping" },
      { timeoutMs: ANSWER_MS },
    ).catch(() => undefined);
    if (answer?.ok === true) return { mayAct: true };
    // This rejects if the daemon is down, which says nothing about permissions.
    await watch.seen();
    return { mayAct: false, refusal: NO_SOCKET };
  }

  async #act(action: Action, user: string | undefined): Promise<unknown> {
    const { runDirectory, say } = this.init;
    const { refusal } = await this.#access(user);
    if (refusal !== undefined) throw new Refusal(403, refusal);
    say(`${user} requests ${JSON.stringify(action)}`);
    const { ok, reason = "done" } = await askOperating(
      this.machine,
      runDirectory,
      { ...action, user, timeoutMs: ACTION_MS },
      { timeoutMs: ACTION_MS + ANSWER_MS },
    );
    say(`${action.command} by ${user} ${ok ? "is done" : "has failed"}: ${reason}`);
    if (!ok) throw new Refusal(409, reason);
    return { ok, reason };
  }

  async #served(since: string): Promise<HistoryDocument> {
    const history = offered(this.machine.installation, History).get("history");
    if (history === undefined) throw new Refusal(404, "this program lacks the plugin history");
    return (await history.load()).clusterHistory(
      this.machine,
      this.init.runDirectory,
      parseMoment(since, this.machine.clock.wallMs()),
    );
  }

  async #fencing(): Promise<Fencing> {
    const { runDirectory, watch } = this.init;
    const answer = await askReading(
      this.machine,
      runDirectory,
      { command: "fence-history" },
      { timeoutMs: ANSWER_MS },
    );
    if (!answer.ok) throw new Error(answer.reason);
    return {
      devices: await watch.listedDevices(),
      records: answer.fence?.kind === "history" ? answer.fence.records : [],
    };
  }
}

/**
 * Protects against cross-site request forgery: a browser adds the user's password to requests from any page, but names their origin. Without TLS it
 * sends only `Origin`. Other programs send neither header.
 */
function isFromOtherSite({ headers: { "sec-fetch-site": site, origin, host } }: IncomingMessage): boolean {
  if (site !== undefined) return site !== "same-origin" && site !== "none";
  return origin !== undefined && origin !== `http://${host}` && origin !== `https://${host}`;
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const { "content-type": type = "", "content-length": length } = request.headers;
  // A form cannot send this type, and a script of another site would need a CORS permission that this server never gives.
  if (!/^application\/json(;|$)/i.test(type)) throw new Refusal(415, "send the request as application/json");
  if (length === undefined || Number(length) > MAX_BODY_BYTES)
    throw new Refusal(413, `send at most ${MAX_BODY_BYTES} bytes, with Content-Length`);
  return json(request).catch(() => Promise.reject(new Refusal(400, "the request is not valid JSON")));
}

function valid<Value>(schema: v.GenericSchema<unknown, Value>, input: unknown): Value {
  const parsed = v.safeParse(schema, input);
  if (parsed.success) return parsed.output;
  const [issue] = parsed.issues;
  throw new Refusal(400, `${v.getDotPath(issue) ?? "the request"}: ${issue.message}`);
}
