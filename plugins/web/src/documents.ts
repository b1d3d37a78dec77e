// The documents that the web UI receives. Its code imports these types.
import type { Seen } from "./cluster-watch.js";

export type StatusDocument = Seen["status"];
export type { GroupHistory, HistoryDocument, Mark } from "@systole/history/port";
export type { Fencing, WebAccess } from "./page-api.js";
export type { Action, Preview, Settings, Simulation, Upkeep } from "./page-questions.js";
export type { EventList, StoryList } from "./page-stories.js";
