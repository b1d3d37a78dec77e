// Which machine at the provider each node is.
import {
  type Attributes,
  type Clock,
  CloudError,
  type ClusterAccess,
  errorText,
  pause,
  type Startable,
  timeLimit,
} from "@systole/core/ports";
import { loadHttp } from "./rest.js";

export interface Machines {
  nodes(): readonly string[];
  /** Rejects with a `CloudError` if it is not known. */
  idOf(node: string, signal: AbortSignal): Promise<string>;
  nodeOf(id: string): string | undefined;
  /** Whether the provider has once shown that machine to the credentials of this node. Absent: that is not recorded. */
  wasShown?(id: string): Promise<boolean>;
}

/** The part of a provider's API that proves that a machine belongs to an account. */
interface Account {
  credentials(): Promise<string>;
  /** Rejects unless the provider shows the machine. */
  getPower(machine: string, signal: AbortSignal): Promise<unknown>;
}

/** For a function, whose configuration has the id of each node. */
export function listedMachines(ids: ReadonlyMap<string, string>): Machines {
  return {
    nodes: () => [...ids.keys()],
    idOf: async (node) =>
      ids.get(node) ??
      Promise.reject(new CloudError("refused", `the function does not know the node ${node}`)),
    nodeOf: (id) => [...ids].find(([, one]) => one === id)?.[0],
  };
}

const ATTRIBUTE = "cloud.machine";
/** A digest of the machine's id and of the credentials to which the provider has shown it. */
const PROOF_ATTRIBUTE = "cloud.proof";
const PUBLISH_MS = { first: 250, longest: 30_000 } as const;
const METADATA_MS = 3000;

/**
 * For a plugin on the nodes. Each machine asks for its own id, and keeps it in an attribute in the cluster state. A search by name or address could
 * find a stranger's machine, and would not find one that was deleted.
 */
export class ClusterMachines implements Machines, Startable {
  readonly #ended = new AbortController();
  #ownId: string | undefined;

  constructor(
    private readonly askOwnId: (signal: AbortSignal) => Promise<string>,
    private readonly cluster: ClusterAccess,
    private readonly attributes: Attributes,
    private readonly clock: Clock,
    private readonly account?: Account,
  ) {}

  async start(): Promise<void> {
    void this.#publish(this.#ended.signal);
  }

  async stop(): Promise<void> {
    this.#ended.abort();
  }

  nodes(): readonly string[] {
    return this.cluster.view().nodes.flatMap(({ name, kind }) => (kind === "normal" ? name : []));
  }

  async idOf(node: string, signal: AbortSignal): Promise<string> {
    if (node === this.cluster.view().node)
      return this.#own(signal).catch((error: unknown) => {
        // While the metadata service is down, the id that an earlier daemon has recorded must do.
        const recorded = CloudError.failureOf(error) === "refused" ? undefined : this.#recorded(node);
        return recorded ?? Promise.reject(error);
      });
    const id = this.#recorded(node);
    if (id !== undefined) return id;
    throw new CloudError(
      "refused",
      `${node} has not said which machine it is; its daemon does that when it starts`,
    );
  }

  nodeOf(id: string): string | undefined {
    return this.nodes().find((node) => this.#recorded(node) === id);
  }

  async wasShown(id: string): Promise<boolean> {
    const [node, proof] = [this.nodeOf(id), await this.#proofOf(id)];
    return node !== undefined && proof !== undefined && proof === this.#recorded(node, PROOF_ATTRIBUTE);
  }

  /** Undefined: there are no credentials. */
  async #proofOf(id: string): Promise<string | undefined> {
    const credentials = await this.account?.credentials().catch(() => undefined);
    if (credentials === undefined) return undefined;
    const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`${id} ${credentials}`));
    return new DataView(digest).getBigUint64(0).toString(16);
  }

  async #own(signal: AbortSignal): Promise<string> {
    return (this.#ownId ??= await this.askOwnId(signal));
  }

  #recorded(node: string, name = ATTRIBUTE): string | undefined {
    return this.attributes.view().forever[node]?.[name];
  }

  async #publish(signal: AbortSignal): Promise<void> {
    for (let pauseMs: number = PUBLISH_MS.first; ; pauseMs = Math.min(1.5 * pauseMs, PUBLISH_MS.longest)) {
      await pause(this.clock, pauseMs, signal);
      if (signal.aborted) return;
      const { node } = this.cluster.view();
      const write = (name: string, value: string): Promise<unknown> =>
        this.attributes.write({ node, lifetime: "forever", name, value }, signal);
      const id = await this.#own(signal).catch(() => undefined);
      if (id === undefined) continue;
      if (id !== this.#recorded(node)) await write(ATTRIBUTE, id);
      const proof = await this.#proofOf(id);
      if (proof === undefined || proof === this.#recorded(node, PROOF_ATTRIBUTE)) continue;
      const power = await this.account?.getPower(id, signal).catch(() => undefined);
      // The credentials may have been replaced during the call.
      if (power !== undefined && proof === (await this.#proofOf(id))) await write(PROOF_ATTRIBUTE, proof);
    }
  }
}

/** A text of the metadata service of this machine. Undefined: it has no such entry. */
export async function metadataAt(
  url: string,
  signal: AbortSignal,
  init: RequestInit = {},
): Promise<string | undefined> {
  const unavailable = (why: string): CloudError =>
    new CloudError(
      "unavailable",
      `the metadata service at ${new URL(url).host} ${why}; is this a machine of that cloud?`,
    );
  const { httpFetch } = await loadHttp();
  const response = await httpFetch(url, { ...init, signal: timeLimit(METADATA_MS, signal) }).catch(
    (error: unknown) => {
      throw unavailable(`does not answer (${errorText(error)})`);
    },
  );
  const text = (await response.text()).trim();
  if (response.ok) return text;
  if (response.status === 404) return undefined;
  throw unavailable(`answers with HTTP ${response.status}`);
}
