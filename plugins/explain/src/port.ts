// What other plugins may know of this one: its token, and the type of its document.
import { ownToken } from "@systole/daemon/internal";
import type * as work from "./explain.js";

export type { ExplainDocument } from "./explain.js";

export const Explain = ownToken<{
  load(): Promise<Pick<typeof work, "entryText" | "explanationIn" | "explanationText">>;
}>("explain");
