// The placement rules for the rest of the engine.
export * from "./contradictions.js";
export * from "./outcome.js";
export { place, whyNotPlaced } from "./place.js";
export * from "./situation.js";
