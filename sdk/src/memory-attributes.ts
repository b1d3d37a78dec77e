// Attributes without a cluster, for tests and for agents that run alone.
import {
  NO_ATTRIBUTES,
  type AttributeChange,
  type Attributes,
  type AttributesView,
  type AttributeValues,
} from "@systole/core/ports";

export class MemoryAttributes implements Attributes {
  /** While it is set, every write fails with this reason. */
  refusal: string | undefined;
  #view = NO_ATTRIBUTES;

  view(): AttributesView {
    return this.#view;
  }

  async write(
    { node, lifetime, name, value }: AttributeChange,
    signal: AbortSignal,
  ): ReturnType<Attributes["write"]> {
    if (signal.aborted) return { ok: false, reason: `${name} was not written in time` };
    if (this.refusal !== undefined) return { ok: false, reason: this.refusal };
    const changed = (values: AttributeValues = {}): AttributeValues => {
      const { [name]: _before, ...others } = values;
      return value === undefined ? others : { ...others, [name]: value };
    };
    const view = this.#view;
    this.#view =
      node === undefined
        ? { ...view, cluster: changed(view.cluster) }
        : { ...view, [lifetime]: { ...view[lifetime], [node]: changed(view[lifetime][node]) } };
    return { ok: true, reason: "it is kept in memory" };
  }
}
