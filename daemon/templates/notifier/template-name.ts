// Sends each event as JSON to a web server. `notify` must resolve only when the server has accepted the event.
import type { ClusterEvent, Notifier } from "@systole/sdk";
import { httpFetch } from "@systole/sdk/http";

export class TemplateNameNotifier implements Notifier {
  constructor(private readonly url: string) {}

  /** Systole sends one event at a time, and aborts the signal when that takes too long. */
  async notify(event: ClusterEvent, signal: AbortSignal): Promise<void> {
    const answer = await httpFetch(this.url, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(event),
      signal,
    }).catch((cause: unknown) => {
      throw new Error(`${this.url} cannot be reached`, { cause });
    });
    if (!answer.ok) throw new Error(`${this.url} answers ${answer.status}`);
  }
}
