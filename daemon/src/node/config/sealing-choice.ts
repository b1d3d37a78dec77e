// Whether this node encrypts its packets, and where its keys are.
import type { SealMode } from "@systole/core/ports";

/** The settings for encrypted packets. */
export interface SealingChoice {
  readonly mode: SealMode;
  readonly directory: string;
  readonly credential?: string;
}
