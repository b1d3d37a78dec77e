// Joins what ownership and placement publish in heartbeats and save to the disk. When either part changes, both are sent and saved.
import type { PolicyOutput } from "../ports/index.js";
import type { PlacementStrategy } from "./placement/strategy.js";

export class Announcements {
  private report: Extract<PolicyOutput, { kind: "publish" }> = { kind: "publish", fields: {} };
  private state: object = {};
  /** What placement had published and saved at the last step: as text, and by identity. */
  private published = "{}";
  private persisted: readonly unknown[] = [];

  /** Sorts the outputs of a step: first what must be saved, then what is published, then the rest. */
  inOrder(
    outputs: readonly PolicyOutput[],
    placement: Pick<PlacementStrategy, "published" | "persisted" | "receipt">,
    ofFencing: object,
  ): readonly PolicyOutput[] {
    const [published, receipt] = [placement.published(), placement.receipt()];
    const persisted = { ...ofFencing, ...placement.persisted() };
    const text = JSON.stringify(published);
    const parts = Object.values(persisted);
    let publishes = text !== this.published;
    let persists = parts.some((part, index) => part !== this.persisted[index]);
    this.published = text;
    this.persisted = parts;
    const others: PolicyOutput[] = [];
    for (const output of outputs) {
      if (output.kind === "publish") {
        this.report = output;
        publishes = true;
      } else if (output.kind === "state.persist") {
        this.state = output.state as object;
        persists = true;
      } else others.push(output);
    }
    return [
      ...(persists
        ? [
            {
              kind: "state.persist",
              state: { ...this.state, ...persisted },
              ...(receipt !== undefined && { receipt }),
            } as const,
          ]
        : []),
      ...(publishes ? [{ ...this.report, fields: { ...this.report.fields, ...published } }] : []),
      ...others,
    ];
  }
}
