export { DATABASE_GROUP, judgeAddress, NO_STANDBY, NOT_EVERYWHERE } from "./answers.js";
export { networkOf, ownNetworks, withoutPrefix, withPrefix } from "./own-networks.js";
export * from "./proposed-lines.js";
export { agentsFor, onInterface, resourceLines } from "./written-files.js";

export { bindAdvice, firstStartProblem } from "./first-start.js";
export { canStayWarm } from "./warm.js";
