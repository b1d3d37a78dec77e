// Creates, tests and packs plugins, and adds them to a cluster.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const plugin: Feature = {
  name: "plugin",
  commands,
  calls: { "stuck-groups": async () => (await import("./stuck-groups.js")).stuckGroupsService },
  async wraps(operation, context, proceed) {
    if (context.handle.plugins?.some(({ supervisor }) => supervisor !== undefined) !== true) return proceed();
    const why = await import("./stuck-groups.js").then(
      ({ whyStuck }) => whyStuck(operation, context),
      // The code is gone if another version was installed since the daemon started.
      () => undefined,
    );
    return why === undefined ? proceed() : { ok: false, reason: `nothing was changed: ${why}` };
  },
};
