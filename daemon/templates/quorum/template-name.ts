// Asks a witness over HTTP whether this part of the cluster may run its groups. Every error must become `unreachable`, never `granted` or `denied`.
import { errorText, type Quorum, type QuorumAnswer, type QuorumQuestion } from "@systole/sdk";
import { httpFetch } from "@systole/sdk/http";

export class TemplateNameQuorum implements Quorum {
  constructor(private readonly url: string) {}

  /** The witness answers `PUT URL/NODE` with the name of the node to which it has granted quorum. */
  async ask({ self }: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    try {
      const answer = await httpFetch(`${this.url}/${encodeURIComponent(self)}`, { method: "PUT", signal });
      const holder = (await answer.text()).trim();
      if (!answer.ok || holder === "") return unreachable(`the witness answers ${answer.status}`);
      return holder === self ? { kind: "granted" } : { kind: "denied", holder };
    } catch (error) {
      return unreachable(errorText(error));
    }
  }
}

function unreachable(reason: string): QuorumAnswer {
  return { kind: "unreachable", reason };
}
