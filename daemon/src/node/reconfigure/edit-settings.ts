// Changes single settings in the text of a systole.yaml. A change works on plain data, and the editor finds the lines for it.
import { rewritten } from "../config/systole-yaml/editor.js";
import { isMapping, type Path, type Settings, valueAt } from "../config/systole-yaml/plain-settings.js";
import { settingsOf } from "../config/systole-yaml/reader.js";

/** Settings that are being changed. */
export class SettingsDraft {
  constructor(private settings: Settings) {}

  toJS(): Settings {
    return this.settings;
  }

  getIn(path: Path): unknown {
    return valueAt(this.settings, path);
  }

  /** Empty if there is no list. */
  listIn(path: Path): readonly unknown[] {
    const list = this.getIn(path);
    return Array.isArray(list) ? list : [];
  }

  /** Makes the mappings above the value where they are missing. Undefined deletes. */
  setIn(path: Path, value: unknown): void {
    if (this.getIn(path) !== value) this.settings = withValue(this.settings, path, value) as Settings;
  }

  deleteIn(path: Path): void {
    this.setIn(path, undefined);
  }

  /** Deletes items of a list or keys of a mapping, and the whole with its last one. */
  dropIn(path: Path, isGone: (itemOrKey: unknown) => boolean): void {
    const all = this.getIn(path) ?? [];
    const left = Array.isArray(all)
      ? all.filter((item) => !isGone(item))
      : Object.fromEntries(Object.entries(all).filter(([key]) => !isGone(key)));
    const { length } = Object.keys(left);
    if (length < Object.keys(all).length) this.setIn(path, length === 0 ? undefined : left);
  }
}

function withValue(whole: unknown, [key, ...below]: Path, value: unknown): unknown {
  if (key === undefined) return value;
  const part = withValue(valueAt(whole, [key]), below, value);
  if (Array.isArray(whole) && typeof key === "number")
    return whole.toSpliced(key, 1, ...(part === undefined ? [] : [part]));
  const result: Record<PropertyKey, unknown> = { ...(isMapping(whole) && whole), [key]: part };
  if (part === undefined) delete result[key];
  return result;
}

/** Returns `text` itself if its meaning stays. Throws if it is not YAML. New entries that `source` has too are written as there. */
export function withSettings(text: string, change: (draft: SettingsDraft) => void, source?: string): string {
  const draft = new SettingsDraft(settingsOf(text) ?? {});
  change(draft);
  return rewritten(text, draft.toJS(), source);
}

export function setIn(draft: SettingsDraft, path: Path, value: unknown): void {
  draft.setIn(path, value);
}
