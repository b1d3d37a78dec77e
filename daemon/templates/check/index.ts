/** Provides the check `template-name`, which `systole doctor` runs on every node. @packageDocumentation */
import { Check, definePlugin } from "@systole/sdk";
import { TemplateNameCheck } from "./template-name.js";

export default definePlugin({
  name: "check-template-name",
  version: "0.1.0",
  runtimes: ["node"],
  register(host) {
    host.provide(Check, "template-name", {
      inject: [],
      create: () => new TemplateNameCheck("/etc/template-name/license"),
    });
  },
});
