// Finds that a file is missing. A check changes nothing, and says what it has found, why that matters, and what to do.
import { existsSync } from "node:fs";
import type { Check, Finding } from "@systole/sdk";

export class TemplateNameCheck implements Check {
  constructor(private readonly path: string) {}

  /** An update or a drill does not begin while there is a finding. */
  async examine(): Promise<readonly Finding[]> {
    if (existsSync(this.path)) return [];
    return [
      {
        level: "degraded",
        name: "template-name-missing",
        about: [this.path],
        text: `this node has no ${this.path}`,
        matters: "the service does not start here",
        advice: `copy ${this.path} from another node`,
      },
    ];
  }
}
