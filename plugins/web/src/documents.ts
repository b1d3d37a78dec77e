// The documents that the web UI receives. Its code imports these types.
import type { Seen } from "./cluster-watch.js";

/** `ClusterWatch` adds the summary if the daemon sends none. */
export type StatusDocument = Seen["status"] & { readonly summary: NonNullable<Seen["status"]["summary"]> };
export type { GroupHistory, HistoryDocument, Mark } from "@systole/history/port";
export type { Fencing, WebAccess } from "./ui-api.js";
export type { Action, Preview, Settings, Simulation, Upkeep } from "./ui-questions.js";
export type { EventList, TimelineList } from "./ui-timelines.js";
