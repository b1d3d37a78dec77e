// Clouds: networks that ignore ARP, and deliver an address to the machine that their API names.
import { token, type Token } from "./plugin.js";

/** `addresses.cloud` in systole.yaml names the provider. Addresses have no prefix. All methods reject, at best with a `CloudError`. */
export interface Cloud {
  /**
   * The node to which the address is delivered, or words for another machine, such as `instance i-0a`. Undefined: to none. `node` is the one that
   * asks, and tells in which network to look.
   */
  holderOf(address: string, node: string, signal: AbortSignal): Promise<string | undefined>;
  /** Takes the address from any machine that has it, in one step if the cloud can. Resolves when the cloud says that it is done. */
  assign(address: string, node: string, signal: AbortSignal): Promise<void>;
  /** Rejects if `assign` would, as far as that can be found out without a change. */
  test?(address: string, node: string, signal: AbortSignal): Promise<void>;
  /** For `systole init --cloud`: what this machine can find out. Changes nothing. */
  propose?(addresses: readonly string[], node: string, signal: AbortSignal): Promise<CloudProposal>;
}

export const Cloud: Token<Cloud> = token<Cloud>("cloud", 1);

export interface CloudProposal {
  /** The configuration of the plugin, besides what the operator has given. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** Further settings. Each is written to a file, which all nodes get. */
  readonly secrets: Readonly<Record<string, string>>;
  /** What will be changed in the cloud, as sentences. */
  readonly notes: readonly string[];
}

/**
 * `refused`: nothing was changed, and an operator must act, as for a missing right. `unavailable`: nothing was changed, and another attempt may succeed.
 * `unknown`: the change may have been made, or may still be.
 */
export type CloudFailure = "refused" | "unavailable" | "unknown";

export class CloudError extends Error {
  override readonly name = "CloudError";

  constructor(
    readonly failure: CloudFailure,
    message: string,
  ) {
    super(message);
  }

  /** Also knows the errors of another copy of the SDK. Any other error is `unknown`. */
  static failureOf(error: unknown): CloudFailure {
    return error instanceof Error && error.name === "CloudError" ? (error as CloudError).failure : "unknown";
  }
}
