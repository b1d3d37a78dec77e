// What other plugins may know of this one: its token, and the types of its documents.
import { ownToken } from "@systole/daemon/internal";
import type * as work from "./history-document.js";

export type { GroupHistory, HistoryDocument } from "./history-document.js";
export type { Mark } from "./marks.js";

export const History = ownToken<{ load(): Promise<Pick<typeof work, "clusterHistory">> }>("history");
