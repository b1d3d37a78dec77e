// The data of the web UI: the latest status and its age, and single requests to `systole web`.
import type { StatusDocument } from "@systole/web/documents";
import { useEffect, useState } from "preact/hooks";

/** Events bring most changes at once; this finds the others, such as a node that is late. */
const ASK_EVERY_MS = 1000;
const STATUS_MS = 4000;
/** Longer than the server's own limits, so that its reason arrives. */
export const ANSWER_MS = 180_000;
/** A request to a node that has just died gets no answer at all. */
const QUICK_ANSWER_MS = 10_000;
/** An event is often the first of several. */
const SOON_MS = 200;
/** A status of this age counts as old. */
const STALE_MS = 6000;
const AFTER_CHANGE_MS = 3000;
/** The pause after a slow answer is this many times as long, so that an open page does not keep the nodes busy. */
const REST_FACTOR = 4;

/** Counts events, actions and changes of the status, after which answers may be out of date. */
let changes = 0;

export type Answer<Value> =
  | { readonly value: Value; readonly problem?: undefined; readonly isLoggedOut?: undefined }
  | { readonly value?: undefined; readonly problem: string; readonly isLoggedOut?: true };

/** Browsers refuse a relative address when that of the web UI contains a password. */
function addressOf(path: string): URL {
  return new URL(`api/${path}`, location.origin + location.pathname);
}

/** Sends a request, as POST if it has a body. Never rejects. */
export async function ask<Value>(path: string, body?: object, timeoutMs = ANSWER_MS): Promise<Answer<Value>> {
  const post = body && {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "content-type": "application/json" },
  };
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(), timeoutMs);
  try {
    const response = await fetch(addressOf(path), { ...post, signal: limit.signal });
    if (path === "actions") changes += 1;
    if (response.ok) return { value: (await response.json()) as Value };
    if (response.status === 401) return { problem: "your login is no longer accepted", isLoggedOut: true };
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return {
      problem: isJson ? ((await response.json()) as { reason: string }).reason : await response.text(),
    };
  } catch {
    return { problem: "`systole web` does not answer" };
  } finally {
    clearTimeout(timer);
  }
}

/** The answer at `path`, renewed regularly and after changes while the page is visible. Undefined: none has arrived yet. */
export function useAnswer<Value>(
  path: string,
  everyMs: number,
  timeoutMs = QUICK_ANSWER_MS,
): Answer<Value> | undefined {
  const [last, setLast] = useState<{ path: string; answer: Answer<Value> }>();
  useEffect(() => {
    let next: ReturnType<typeof setTimeout> | undefined;
    let hasEnded = false;
    let asked = { changes, atMs: 0 };
    const renew = async (): Promise<void> => {
      const beganMs = Date.now();
      const isDue = !document.hidden && (asked.changes !== changes || Date.now() >= asked.atMs + everyMs);
      if (isDue) asked = { changes, atMs: Date.now() };
      const answer = isDue ? await ask<Value>(path, undefined, timeoutMs) : undefined;
      if (answer?.problem !== undefined) asked.atMs = 0;
      if (hasEnded) return;
      if (answer !== undefined) setLast({ path, answer });
      next = setTimeout(
        () => void renew(),
        Math.max(AFTER_CHANGE_MS, answer?.problem === undefined ? REST_FACTOR * (Date.now() - beganMs) : 0),
      );
    };
    // Arrow keys in a list pass many paths.
    next = setTimeout(() => void renew(), SOON_MS);
    return () => {
      hasEnded = true;
      clearTimeout(next);
    };
  }, [path, everyMs, timeoutMs]);
  return last?.path === path ? last.answer : undefined;
}

/** An event as `systole events` shows it. */
export interface Told {
  readonly time: string;
  readonly level: string;
  readonly text: string;
}

export interface Cluster {
  readonly status: StatusDocument | undefined;
  /** How long ago the status arrived. */
  readonly ageMs: number;
  /** Why the status may no longer be true. Undefined: it is fresh, or the first one is on its way. */
  readonly problem: string | undefined;
  /** The server refuses the login. */
  readonly isLoggedOut: boolean;
}

export function useCluster(): Cluster {
  const [known, setKnown] = useState<Omit<Cluster, "ageMs"> & { atMs: number }>({
    status: undefined,
    problem: undefined,
    isLoggedOut: false,
    atMs: Date.now(),
  });
  useEffect(() => {
    let soon: ReturnType<typeof setTimeout> | undefined;
    let isAsking = false;
    let shown = "";
    const renew = async (): Promise<void> => {
      soon = undefined;
      // The age grows while an answer is awaited.
      if (isAsking) return setKnown((before) => ({ ...before }));
      isAsking = true;
      const {
        value: status,
        problem,
        isLoggedOut = false,
      } = await ask<StatusDocument>("status", undefined, STATUS_MS);
      isAsking = false;
      // The stream of events is silent after its node has died, and the web UI may have followed its address to another.
      const now = JSON.stringify([
        status?.node,
        status?.nodes.map(({ state }) => state),
        status?.groups.map(({ owner, state }) => [owner, state]),
      ]);
      if (now !== shown) changes += 1;
      shown = now;
      // The wall clock also counts the time in which a phone or laptop sleeps.
      setKnown((before) => ({
        ...before,
        problem,
        isLoggedOut,
        ...(status && { status, atMs: Date.now() }),
      }));
    };
    const regularly = setInterval(() => void renew(), ASK_EVERY_MS);
    const endFollowing = followEvents(() => {
      soon ??= setTimeout(() => void renew(), SOON_MS);
    });
    void renew();
    return () => {
      clearInterval(regularly);
      clearTimeout(soon);
      endFollowing();
    };
  }, []);
  const ageMs = Date.now() - known.atMs;
  return {
    ...known,
    ageMs,
    problem: known.problem ?? (ageMs > STALE_MS ? "the answer is overdue" : undefined),
  };
}

/** A hidden page closes its stream, because a browser has only six connections to a server for all its tabs. Returns a function that ends this. */
function followEvents(changed: () => void): () => void {
  let stream: EventSource | undefined;
  const connect = (): void => {
    stream?.close();
    if (document.hidden) return;
    stream = new EventSource(addressOf("events"));
    stream.addEventListener("message", () => {
      changes += 1;
      changed();
    });
  };
  connect();
  document.addEventListener("visibilitychange", connect);
  return () => {
    document.removeEventListener("visibilitychange", connect);
    stream?.close();
  };
}
