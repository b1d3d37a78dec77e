// Which values of systole.yaml are secret, and how settings are shown without them.
import { secretsIn } from "@systole/core";
import { isSecretParameter, shownName } from "../../kit/secret-names.js";

type Path = readonly PropertyKey[];

/** Below these keys the operator names things, and a node may be called `keystone`. */
const WITHOUT_SECRET_KEYS: readonly unknown[] = ["groups", "overrides", "security", "constraints", "sync"];

/** These say where a secret is. */
const PLACES: readonly string[] = ["file", "env", "credential"];

const lastKey = (path: Path): string => path.findLast((step) => typeof step === "string") ?? "";

/** What a node has under `overrides.NODE.settings` is as secret as the key that it replaces. */
const ownPath = (path: Path): Path =>
  path[0] === "overrides" && path[2] === "settings" ? path.slice(3) : path;

function isSecret(written: Path, text: string): boolean {
  const path = ownPath(written);
  if (WITHOUT_SECRET_KEYS.includes(path[0]) || PLACES.includes(lastKey(path))) return false;
  return /webhook/i.test(lastKey(path)) || isSecretParameter(lastKey(path), text);
}

/** Places where no name tells a secret from another value. */
function mayBeSecret(written: Path): boolean {
  const path = ownPath(written);
  const [[section], key] = [path, lastKey(path)];
  if (PLACES.includes(key) || WITHOUT_SECRET_KEYS.includes(section)) return false;
  if (section === "authentication") return path.includes("key");
  if (section === "alerts" && (path.includes("with") || path.includes("webhook"))) return true;
  return path.includes("headers", 2) || (path.includes("stonith") && key === "parameters");
}

/** The secrets that a single value is, or contains. The hash of a password is none. */
export function secretsOfSetting(path: Path, value: unknown): readonly string[] {
  if (typeof value !== "string" && typeof value !== "number") return [];
  const text = String(value);
  if (/^\$2[aby]\$/.test(text)) return [];
  return isSecret(path, text) || shownName(text) !== text ? [text] : secretsIn(text);
}

/** The value at `path`, with `***` for all that may be secret. */
export function maskedSetting(path: Path, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((one, at) => maskedSetting([...path, at], one));
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([key, one]) => [shownName(key), maskedSetting([...path, key], one)]),
    );
  if (typeof value !== "string" && typeof value !== "number") return value;
  if (isSecret(path, String(value)) || mayBeSecret(path)) return "***";
  if (typeof value === "number") return value;
  const shown = shownName(value);
  return secretsIn(shown).some((secret) => !secret.startsWith("***")) ? "***" : shown;
}
