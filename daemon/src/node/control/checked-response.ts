// Checks the answer of a daemon of another version. A file of its own, so that a command loads the schemas only then.
import * as v from "valibot";
import { ControlResponse } from "./answer-schema.js";

/** Throws if the answer does not fit. */
export function checkedResponse(answer: unknown): ControlResponse {
  return v.parse(ControlResponse, answer);
}
