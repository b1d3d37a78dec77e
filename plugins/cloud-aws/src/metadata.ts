// The metadata service of this instance, in version 2. The official client could be given its address only in the environment.
import type { EC2ClientConfig } from "@aws-sdk/client-ec2";
import { type Clock, CloudError, pause, timeLimit } from "@systole/sdk";
import { metadataAt } from "@systole/sdk/cloud";

const SESSION_SECONDS = "60";
const CREDENTIALS_MS = 10_000;
const ARRIVAL = { everyMs: 250, withinMs: 60_000 } as const;

type Credentials = Extract<EC2ClientConfig["credentials"], { readonly accessKeyId: string }>;

export class Metadata {
  constructor(private readonly base: string) {}

  async required(path: "instance-id" | "placement/region", signal: AbortSignal): Promise<string> {
    const text = await this.#read(path, signal);
    if (text !== undefined) return text;
    throw new CloudError("refused", `the metadata service has no ${path}; is this an instance of EC2?`);
  }

  /** Those of the instance's role. The client asks again before they expire. */
  readonly credentials = async (): Promise<Credentials> => {
    const signal = timeLimit(CREDENTIALS_MS);
    const role = await this.#read("iam/security-credentials/", signal);
    const text = role && (await this.#read(`iam/security-credentials/${role}`, signal));
    const {
      AccessKeyId,
      SecretAccessKey = "",
      Token = "",
      Expiration = "",
    } = JSON.parse(text || "{}") as Partial<Record<string, string>>;
    if (AccessKeyId === undefined)
      throw new CloudError(
        "refused",
        "this instance has no role; attach one with the permissions in docs/recipes/clouds.md",
      );
    return {
      accessKeyId: AccessKeyId,
      secretAccessKey: SecretAccessKey,
      sessionToken: Token,
      expiration: new Date(Expiration),
    };
  };

  /** The reference of AssignPrivateIpAddresses names this list as the proof that a move is complete. */
  async untilArrived(address: string, mac: string, clock: Clock, signal: AbortSignal): Promise<void> {
    for (
      const limit = timeLimit(ARRIVAL.withinMs, signal);
      !limit.aborted;
      await pause(clock, ARRIVAL.everyMs, limit)
    ) {
      const list = await this.#read(`network/interfaces/macs/${mac}/local-ipv4s`, limit).catch(() => "");
      if (list?.split("\n").includes(address) !== false) return;
    }
    throw new CloudError(
      "unknown",
      `EC2 has accepted the move of ${address}, but the instance does not have it yet`,
    );
  }

  async #read(path: string, signal: AbortSignal): Promise<string | undefined> {
    const session = await metadataAt(new URL("/latest/api/token", this.base).href, signal, {
      method: "PUT",
      headers: { "x-aws-ec2-metadata-token-ttl-seconds": SESSION_SECONDS },
    });
    const headers = session === undefined ? {} : { "x-aws-ec2-metadata-token": session };
    return metadataAt(new URL(`/latest/meta-data/${path}`, this.base).href, signal, { headers });
  }
}
