// Parameters that are kept in files because they are secret. They are read for each action, so a changed password needs no restart.
import { readSecret, type ResourceSpec } from "@systole/sdk";
import { LOCAL_SECRETS } from "@systole/sdk/node";

/** Number of files whose last text is kept. With more, all are forgotten. */
const MAX_KEPT_FILES = 4096;

export interface SecretParameters {
  /** For a file that cannot be read, its last text, or no entry. */
  readonly values: Readonly<Record<string, string>>;
  /** Why a file cannot be read. Absent: all were read. */
  readonly problem?: string;
}

export class ParameterFiles {
  readonly #lastTexts = new Map<string, string>();

  async read({ parameterFiles = {} }: ResourceSpec): Promise<SecretParameters> {
    const values: Record<string, string> = {};
    let problem: string | undefined;
    for (const [name, file] of Object.entries(parameterFiles)) {
      const text = await readSecret({ file }, LOCAL_SECRETS).catch((cause: Error) => {
        problem ??= `the parameter ${name}: ${cause.message}`;
        return this.#lastTexts.get(file);
      });
      if (text === undefined) continue;
      if (this.#lastTexts.size >= MAX_KEPT_FILES) this.#lastTexts.clear();
      this.#lastTexts.set(file, text);
      values[name] = text;
    }
    return { values, ...(problem !== undefined && { problem }) };
  }
}
