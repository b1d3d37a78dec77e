// Sends cluster events to a cloud function. The node repeats those that are not accepted.
import type { ClusterEvent, Notifier } from "@systole/sdk";
import { asTold, type FunctionClient } from "@systole/sdk/functions";
import { functionSettings } from "@systole/sdk/functions/settings";
import * as v from "valibot";

const name = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, "must be a name of letters, digits, _ . and -"),
);

const NotifiedFunction = functionSettings({
  /** Name of the notifier in the function. Required only if the function has several. */
  notifier: v.optional(v.pipe(v.string(), v.nonEmpty(), v.maxLength(255))),
});

export const NotifierFunctionConfig = v.strictObject({
  /** The functions by name. `notifiers` in systole.yaml uses these names. */
  functions: v.record(name, NotifiedFunction),
});

type NotifiedFunction = v.InferOutput<typeof NotifiedFunction>;

export class FunctionNotifier implements Notifier {
  constructor(
    private readonly client: Pick<FunctionClient, "ask">,
    private readonly settings: Pick<NotifiedFunction, "withinMs" | "notifier">,
  ) {}

  async notify(event: ClusterEvent, signal: AbortSignal): Promise<void> {
    const { notifier, withinMs } = this.settings;
    const call = {
      port: "notifier",
      operation: "notify",
      event,
      ...(notifier !== undefined && { name: notifier }),
    } as const;
    const result = await this.client.ask(call, withinMs, asTold, signal);
    if (!result.ok) throw new Error(result.reason);
    if (!result.answer.ok) throw new Error(`the function answered: ${result.answer.reason}`);
  }
}
