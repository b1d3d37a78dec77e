// Finds whether systemd has a unit for an nginx.
import { resolve } from "node:path";
import { samePath, type SystemdUnits } from "@systole/sdk/node";
import type { Site } from "./nginx-state.js";

const UNIT = "nginx.service";

/** The unit of nginx's package, if it runs this binary with this configuration. */
export async function unitOf(
  { build, configuration }: Site,
  units: SystemdUnits,
  signal: AbortSignal,
): Promise<string | undefined> {
  const [binary, ...args] = await units.commandOf(UNIT, signal);
  if (binary === undefined || !samePath(binary, build.binary)) return undefined;
  const file = args.find((_, index) => args[index - 1] === "-c") ?? build.configFile;
  return samePath(resolve(build.prefix, file), configuration.file) ? UNIT : undefined;
}
