// Checks the keys of systole.yaml that a plugin provides. The result is JSON, so that it can be kept with the plugin's description.
import { errorText } from "@systole/core/errors";
import { Settings } from "@systole/sdk/daemon";
import * as v from "valibot";
import type { Sections } from "../../config/feature-settings.js";
import * as parts from "../../config/systole-yaml/schema-parts.js";
import type { Provided } from "../../../kit/plugins.js";

/** Has all keys of the plugin, so that a misspelt one can be answered with the right one. */
export function sectionsAmong(
  all: readonly Provided[],
  written: Readonly<Record<string, unknown>>,
): Sections {
  const checked = ({ name, create }: Provided): Sections[string] => {
    if (!Object.hasOwn(written, name)) return {};
    const parsed = (schema: v.GenericSchema) => v.safeParse(v.object({ [name]: schema }), written);
    try {
      const port = create() as Settings;
      const { output, issues } = parsed(port.schema(parts));
      if (issues !== undefined) return { issues };
      const value = output[name];
      return { value: port.value?.(value) ?? value, files: port.files?.(value) ?? [] };
    } catch (error) {
      const advice = `its plugin has failed to check it (${errorText(error)}); correct the plugin`;
      return { issues: parsed(v.custom(() => false, advice)).issues ?? [] };
    }
  };
  return Object.fromEntries(
    all.filter(({ token }) => token.id === Settings.id).map((one) => [one.name, checked(one)]),
  );
}
