// Schema of the key `arbiter`.
import * as v from "valibot";
import { described, mapping, optional, text } from "./schema-parts.js";

export const ARBITER_NAME = /^[a-z0-9](?:[a-z0-9.-]{0,61}[a-z0-9])?$/;

const URL_FORM = "write a URL that begins with https://";
const AS_ADDED = "leave it as `systole arbiter add` has written it";

export const Arbiter = mapping({
  name: described(
    text("write small letters, digits, dots and dashes", ARBITER_NAME),
    "Its name in the status.",
  ),
  url: described(
    v.config(v.pipe(text(URL_FORM, /^https?:\/\/.+/), v.url(URL_FORM)), { abortPipeEarly: true }),
    "URL of the function.",
  ),
  key: described(
    mapping({ file: described(text("write the name of a file"), "Relative paths start at this file.") }),
    "Key that signs the calls.",
  ),
  identity: described(text(AS_ADDED, /^[A-Za-z0-9+/]{43}=$/), "Its public key."),
  ca: optional(
    text("write the name of a file"),
    "PEM file with the authority that has signed the function's certificate. Default: the authorities that Node.js trusts.",
  ),
});

export type ArbiterYaml = v.InferOutput<typeof Arbiter>;
