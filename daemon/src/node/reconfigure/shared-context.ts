// What all parts of the shared configuration work with.
import type { FilesContext, OwnFiles } from "./own-files.js";

export interface SharedContext extends FilesContext {
  readonly ownFiles: OwnFiles;
  /** Gives this node the keys that the record has. Never rejects. */
  readonly beforeFetching: () => Promise<void>;
}
