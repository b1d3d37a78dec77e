// Creates the authenticators for the contract tests: one with the right key, and one with another key under the same index.
import { defineSubjects } from "@systole/sdk/testkit";
import { TemplateNameAuthenticator } from "./template-name.js";

export default defineSubjects({
  // `systole plugin dev` runs in the directory of the package, and writes this file.
  config: { keyFile: "node_modules/.systole-dev/key" },
  subjects: {
    authenticator: {
      "template-name": {
        open: () => ({
          authenticator: new TemplateNameAuthenticator("a long random key"),
          stranger: new TemplateNameAuthenticator("another long random key"),
        }),
      },
    },
  },
});
