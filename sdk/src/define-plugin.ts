// Turns the definition of a plugin into a plugin, marked with the version of the SDK.
import { type Plugin, type PluginDefinition, SDK_VERSION, type StandardSchema } from "@systole/core/ports";

/** Declares a plugin. The package of a plugin exports the result as its default export. */
export function definePlugin<Schema extends StandardSchema | undefined = undefined>(
  definition: PluginDefinition<Schema>,
): Plugin {
  return Object.freeze({ kind: "systole.plugin", sdk: SDK_VERSION, ...definition }) as Plugin;
}
