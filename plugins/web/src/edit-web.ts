// Writes the key `web` into the text of a systole.yaml, with the groups that its unit needs. Comments stay.
import { setIn, settingsOf, withSettings } from "@systole/daemon/internal/host";
import { operatorsOf } from "./ui-unit.js";
import type { WebYaml } from "./settings.js";

/** `text` must have no errors. */
export function webIn(text: string): WebYaml | undefined {
  return settingsOf(text)?.["web"] as WebYaml | undefined;
}

/** Returns `text` itself if it says so already. */
export function withWeb(text: string, web: WebYaml | undefined): string {
  return withSettings(text, (document) => {
    setIn(document, ["web"], web);
    const need = (key: string, group: string): void => {
      if (document.getIn(["security", key]) === undefined) setIn(document, ["security", key], group);
    };
    // The packages make these groups.
    if (web !== undefined) need("readers", "systole-readers");
    if (web !== undefined && operatorsOf(web).length > 0) need("operators", "systole-operators");
  });
}
