// Fields and conditions of causes that many declarations share.

export const NODE = { node: "text" } as const;
export const GROUP = { group: "text" } as const;
export const REASON = { reason: "text" } as const;
export const WHY = { why: "text" } as const;

export const SAME_NODE = { same: { node: "node" } } as const;
export const SAME_GROUP = { same: { group: "group" } } as const;
/** The engine reacts at once, so the cause of a reaction is at most this old. */
export const SOON = { withinMs: 5000 } as const;
/** After a restart, a daemon knows within this time where its groups run. */
export const AT_START = { withinMs: 120_000 } as const;
export const MAY_SERVE = { having: { serves: true } } as const;
export const MAY_NOT_SERVE = { having: { serves: false } } as const;
export const ASKS_TO_STOP = { lacking: { signal: "SIGHUP" } } as const;

/** The earlier event is a request of an operator, of one of these kinds. */
export function requested(...kind: readonly string[]): { readonly having: { readonly kind: typeof kind } } {
  return { having: { kind } };
}
