/** Provides the resource agent `template-name`. @packageDocumentation */
import { definePlugin, fields, ResourceAgent, schemaOf } from "@systole/sdk";
import { TemplateNameAgent } from "./template-name.js";

export default definePlugin({
  name: "agent-template-name",
  version: "0.1.0",
  runtimes: ["node"],
  config: fields({
    directory: schemaOf((written = "/run") => {
      if (typeof written === "string" && written.startsWith("/")) return written;
      throw new Error("write a full path");
    }),
  }),
  register(host) {
    host.provide(ResourceAgent, "template-name", { useClass: TemplateNameAgent });
  },
});
