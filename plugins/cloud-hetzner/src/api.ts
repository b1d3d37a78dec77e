// Calls the API of Hetzner Cloud: reads lists, starts actions and waits until they have ended, and switches servers on and off.
import { type Clock, CloudError, errorText, pause } from "@systole/sdk";
import { type Power, type PowerSwitch, Rest, RestError } from "@systole/sdk/cloud";
import * as v from "valibot";

export const API_SETTINGS = {
  api: v.optional(v.pipe(v.string(), v.url()), "https://api.hetzner.cloud/v1"),
  /** Pause between two requests for the state of an action or a server. */
  lookEveryMs: v.optional(v.pipe(v.number(), v.minValue(10)), 1000),
};

export interface Server {
  readonly id: number;
  readonly status: string;
  readonly private_net?: readonly {
    readonly network: number;
    readonly ip: string;
    readonly alias_ips: readonly string[];
  }[];
}

interface Action {
  readonly id: number;
  readonly command: string;
  readonly status: "running" | "success" | "error";
  readonly error: { readonly code: string; readonly message: string } | null;
}

interface HetznerInit {
  readonly api: string;
  readonly token: () => Promise<string>;
  readonly lookEveryMs: number;
  readonly clock: Clock;
}

/** The most that the API allows. */
const PER_PAGE = 50;
/** An action that takes long is asked for less and less often. */
const SLOWER = { afterLooks: 5, mostTimes: 15 } as const;
const ADVICE: Readonly<Record<string, string>> = {
  unauthorized: "; make a new API token in the project of these servers",
  token_readonly: "; make an API token with the permission Read & Write",
};

/** An action has ended with an error. */
class ActionError extends CloudError {
  constructor(
    message: string,
    readonly code: string,
  ) {
    super("unavailable", message);
  }
}

function errorIn(body: unknown): NonNullable<Action["error"]> | undefined {
  return ((body ?? {}) as Partial<Action>).error ?? undefined;
}

/** The API's code of an error, such as `not_found`. */
export function codeOf(error: unknown): string | undefined {
  if (error instanceof RestError) return errorIn(error.body)?.code;
  return error instanceof ActionError ? error.code : undefined;
}

export class HetznerApi implements PowerSwitch {
  readonly #rest: Rest;

  constructor(private readonly init: HetznerInit) {
    this.#rest = new Rest({
      ...init,
      base: init.api,
      refusal: (body) => {
        const error = errorIn(body);
        return error && `${error.message} (${error.code})${ADVICE[error.code] ?? ""}`;
      },
    });
  }

  get<Answer>(path: string, signal: AbortSignal): Promise<Answer> {
    return this.#rest.ask<Answer>("GET", path, signal);
  }

  async server(id: string, signal: AbortSignal): Promise<Server> {
    return (await this.get<{ server: Server }>(`/servers/${id}`, signal)).server;
  }

  /** The first entry of a list that matches. */
  async find<Entry>(
    list: string,
    matches: (entry: Entry) => boolean,
    signal: AbortSignal,
  ): Promise<Entry | undefined> {
    type Page = Record<string, readonly Entry[]> & { meta?: { pagination?: { next_page: number | null } } };
    for (let page = 1; ; page += 1) {
      const answer = await this.get<Page>(`/${list}?per_page=${PER_PAGE}&page=${page}`, signal);
      const found = answer[list]?.find(matches);
      if (found !== undefined || (answer.meta?.pagination?.next_page ?? 0) <= page) return found;
    }
  }

  /** Starts an action and waits for its end. Rejects if it has failed. */
  async act(path: string, signal: AbortSignal, body: object = {}): Promise<void> {
    const { clock, lookEveryMs } = this.init;
    let { action } = await this.#rest.ask<{ action: Action }>("POST", path, signal, body);
    for (let looks = 0; action.status === "running"; looks += 1) {
      const { id, command } = action;
      await pause(
        clock,
        lookEveryMs * Math.min(1 + Math.floor(looks / SLOWER.afterLooks), SLOWER.mostTimes),
        signal,
      );
      ({ action } = await this.get<{ action: Action }>(`/actions/${id}`, signal).catch((error: unknown) => {
        throw new CloudError("unknown", `${command} has begun, but ${errorText(error)}`);
      }));
    }
    if (action.status !== "error") return;
    const { message = "it failed", code = "?" } = action.error ?? {};
    throw new ActionError(`${action.command}: ${message} (${code})`, code);
  }

  /** The API has no trial run, but it refuses an empty update to a token that may only read. */
  async testToken(server: string, signal: AbortSignal): Promise<void> {
    await this.#rest.ask("PUT", `/servers/${server}`, signal, {}).catch((error: unknown) => {
      const isDenied = error instanceof RestError && [401, 403].includes(error.status);
      if (CloudError.failureOf(error) !== "refused" || isDenied) throw error;
    });
  }

  testPower(server: string, signal: AbortSignal): Promise<void> {
    return this.testToken(server, signal);
  }

  isNotFound(error: unknown): boolean {
    return codeOf(error) === "not_found";
  }

  credentials(): Promise<string> {
    return this.init.token();
  }

  /** `off` cuts the power without a shutdown. */
  async setPower(server: string, power: "on" | "off", signal: AbortSignal): Promise<undefined> {
    await this.act(`/servers/${server}/actions/power${power}`, signal);
    return undefined;
  }

  async getPower(server: string, signal: AbortSignal): Promise<Power> {
    const { status } = await this.server(server, signal);
    if (status === "off") return "off";
    return status === "running" ? "on" : "changing";
  }
}
