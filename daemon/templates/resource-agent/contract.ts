// Creates the resource agent for the contract tests, with a new directory for each test.
// If it depends on a server or an API, also return `break`, `stall` and `mend` from `open`. Without them no outage is tested.
import { access, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ResourceAgent } from "@systole/sdk";
import { defineSubjects } from "@systole/sdk/testkit";

let directory: string;

export default defineSubjects({
  subjects: {
    "resource-agent": {
      "template-name": {
        async open(provide) {
          directory = await mkdtemp(join(tmpdir(), "template-name-"));
          const path = join(directory, "file");
          return {
            agent: await provide(ResourceAgent, { config: { directory } }),
            resource: { name: "template-name", args: [], parameters: { file: "file" } },
            broken: { name: "broken", args: [], parameters: { file: "no/such/directory" } },
            /** Ends the service without the agent, as a crash does. */
            crash: () => rm(path),
            /** Finds out without the agent whether the service runs. */
            probe: () =>
              access(path).then(
                () => true,
                () => false,
              ),
          };
        },
        close: () => rm(directory, { recursive: true }),
      },
    },
  },
});
