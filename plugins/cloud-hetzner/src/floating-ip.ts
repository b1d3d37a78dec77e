// A floating IP: a public address, or a network of IPv6, which one call moves to another server.
import { CloudError, errorText } from "@systole/sdk";
import type { Assignment } from "@systole/sdk/cloud";
import { codeOf, type HetznerApi } from "./api.js";

export interface FloatingIpEntry {
  readonly id: number;
  /** With IPv6, a network. */
  readonly ip: string;
  readonly server: number | null;
}

export class FloatingIp implements Assignment {
  readonly #path: string;

  constructor(
    private readonly api: HetznerApi,
    id: number,
  ) {
    this.#path = `/floating_ips/${id}`;
  }

  async holder(signal: AbortSignal): Promise<string | undefined> {
    const { floating_ip: entry } = await this.api.get<{ floating_ip: FloatingIpEntry }>(this.#path, signal);
    return entry.server?.toString();
  }

  async assign(server: string, signal: AbortSignal): Promise<void> {
    const assign = (): Promise<void> =>
      this.api.act(`${this.#path}/actions/assign`, signal, { server: Number(server) });
    await assign().catch(async (error: unknown) => {
      // The reference of the API lists this error, without saying when an address cannot be taken from its server.
      if (codeOf(error) !== "floating_ip_assigned") throw error;
      if ((await this.holder(signal)) === server) return;
      await this.release(server, signal);
      await assign().catch((later: unknown) => Promise.reject(new CloudError("unknown", errorText(later))));
    });
  }

  async test(server: string, signal: AbortSignal): Promise<void> {
    await this.holder(signal);
    await this.api.testToken(server, signal);
  }

  /** The API removes the address from any server. */
  release(_server: string, signal: AbortSignal): Promise<void> {
    return this.api.act(`${this.#path}/actions/unassign`, signal);
  }
}
