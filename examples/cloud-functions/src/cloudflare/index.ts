// A function that points a DNS record at Cloudflare to the node that serves. It needs only `fetch`, and runs on Workers, Lambda and Node.js.
import { Clock, definePlugin, ResourceAgent } from "@systole/sdk";
import { type Assignment, AssignmentAgent, Rest } from "@systole/sdk/cloud";
import { serve } from "@systole/sdk/functions";
import * as v from "valibot";

interface DnsRecord {
  readonly success: boolean;
  readonly result: { readonly content: string; readonly comment: string | null };
}

/**
 * A DNS record whose comment names the node to which it is assigned. The record always exists, so that clients can resolve the name: a release
 * changes only the comment, and the record points to the old node until it is assigned to another one.
 */
class CloudflareDnsRecord implements Assignment {
  readonly #path: string;

  constructor(
    private readonly rest: Rest,
    zone: string,
    record: string,
    /** Content of the record by node. */
    private readonly contents: ReadonlyMap<string, string>,
  ) {
    this.#path = `/zones/${zone}/dns_records/${record}`;
  }

  async holder(signal: AbortSignal): Promise<string | undefined> {
    const { result } = await this.rest.ask<DnsRecord>("GET", this.#path, signal);
    return [...this.contents].find(
      ([node, content]) => content === result.content && result.comment === commentOf(node),
    )?.[0];
  }

  async assign(node: string, signal: AbortSignal): Promise<void> {
    const change = { content: this.contents.get(node), comment: commentOf(node) };
    await this.rest.ask("PATCH", this.#path, signal, change);
  }

  async release(_node: string, signal: AbortSignal): Promise<void> {
    await this.rest.ask("PATCH", this.#path, signal, { comment: "held by nobody" });
  }
}

function commentOf(node: string): string {
  return `held by ${node}`;
}

const Config = v.strictObject({
  api: v.optional(v.pipe(v.string(), v.url()), "https://api.cloudflare.com/client/v4"),
  /** API token with permission to edit DNS. It should be valid for this zone only. */
  token: v.pipe(v.string("CLOUDFLARE_TOKEN is not set"), v.nonEmpty()),
  zone: v.pipe(v.string(), v.nonEmpty()),
  /** Content of the record by node: an address, or a name for a CNAME record. */
  nodes: v.record(v.string(), v.pipe(v.string(), v.nonEmpty())),
  /** Ids of the records that the function may change. */
  records: v.array(v.string()),
});

export const plugin = definePlugin({
  name: "cloudflare",
  runtimes: ["node", "lambda", "workers"],
  config: Config,
  register(host, { api, token, zone, nodes, records }) {
    const refusal = (body: unknown): string | undefined => {
      const { errors = [] } = (body ?? {}) as { errors?: { code: number; message: string }[] };
      return errors.map(({ code, message }) => `${message} (${code})`).join("; ") || undefined;
    };
    const contents = new Map(Object.entries(nodes));
    host.provide(ResourceAgent, "dns-record", {
      inject: [Clock],
      create(clock) {
        const rest = new Rest({ base: api, token: async () => token, clock, refusal });
        return new AssignmentAgent({
          // The provider knows no machines, so a node's name is its id.
          machines: new Map([...contents.keys()].map((node) => [node, node])),
          find: ({ parameters: { record = "" } }) =>
            records.includes(record)
              ? new CloudflareDnsRecord(rest, zone, record, contents)
              : "the parameter record must be one of records in the function's configuration",
        });
      },
    });
  },
});

export default serve(plugin, {
  config: ({ SYSTOLE_CONFIG, CLOUDFLARE_TOKEN }) => ({
    ...(JSON.parse(String(SYSTOLE_CONFIG)) as object),
    token: CLOUDFLARE_TOKEN,
  }),
});
