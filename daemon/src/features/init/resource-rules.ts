export { DATABASE_GROUP, judgeAddress, NO_STANDBY } from "./answers.js";
export { networkOf, ownNetworks, withoutPrefix, withPrefix } from "./own-networks.js";
export * from "./proposed-lines.js";
export { onInterface, resourceLines, unitsAmong } from "./written-files.js";
