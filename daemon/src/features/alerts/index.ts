// Sends incidents and events to programs, webhooks and mail addresses.
import type { Feature } from "../../node/feature.js";
import { choosesIncidents } from "./alert-events.js";
import { commands } from "./commands.js";
import { loadIncidents, receivers } from "./receivers.js";
import { settings } from "./settings.js";

export const alerts: Feature = {
  name: "alerts",
  commands,
  settings,
  receivers,
  calls: { incidents: async () => (await loadIncidents()).incidentService },
  task: (context, isAtStart) =>
    context.model().alerts?.some(({ on }) => choosesIncidents(on)) === true
      ? loadIncidents().then(({ startIncidents }) => startIncidents(context, isAtStart))
      : undefined,
};
