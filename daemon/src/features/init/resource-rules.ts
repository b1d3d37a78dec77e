export { judgeAddress } from "./answers.js";
export { networkOf, ownNetworks, withPrefix } from "./own-networks.js";
export { onInterface, resourceLines, unitsAmong } from "./written-files.js";
