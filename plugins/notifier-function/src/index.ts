/** Provides notifiers that call functions in a cloud, one for each configured name. @packageDocumentation */
import { Clock, definePlugin, Logger, Notifier } from "@systole/sdk";
import { functionClient } from "@systole/sdk/functions/settings";
import { FunctionNotifier, NotifierFunctionConfig } from "./function-notifier.js";

const plugin = definePlugin({
  name: "notifier-function",
  version: "1.0.0",
  runtimes: ["node"],
  config: NotifierFunctionConfig,
  register(host, { functions }) {
    for (const [name, settings] of Object.entries(functions)) {
      host.provide(Notifier, name, {
        inject: [Clock, Logger],
        create: (clock, log) =>
          new FunctionNotifier(functionClient(settings, clock, log.child({ notifier: name })), settings),
      });
    }
  },
});

export default plugin;
