// What the host's commands get for the token `Sync`.
export { whyNotCopied } from "./await-copy.js";
export { sync } from "./diff-and-sync.js";
export { differingFiles } from "./differing-files.js";
export { comingFiles, copyFilesTo } from "./first-copy.js";
export { groupsOnPeers, restoreFoundFiles, saveLastCopies } from "./found-files.js";
