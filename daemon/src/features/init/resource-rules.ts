export { judgeAddress } from "./answers.js";
export { servicePaths } from "./found.js";
export { networkOf, ownNetworks, withPrefix } from "./own-networks.js";
export { onInterface, resourceLines } from "./written-files.js";
