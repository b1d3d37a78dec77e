// Where secrets are on a machine: in its files, and in the environment.
import { readFile, stat } from "node:fs/promises";
import type { SecretPlaces } from "../secrets.js";

export const LOCAL_SECRETS: SecretPlaces = {
  env: process.env,
  async read(path) {
    const { mode } = await stat(path);
    return { mode, text: await readFile(path, "utf8") };
  },
};
