// Lists all fuzz targets: functions that read bytes from outside, each with a promise that must hold for every input. Each package exports its own
// targets as `doors`.
import { doors as agentIpaddr } from "@systole/agent-ipaddr/doors";
import { doors as agentLsb } from "@systole/agent-lsb/doors";
import { doors as agentNginx } from "@systole/agent-nginx/doors";
import { doors as agentOcf } from "@systole/agent-ocf/doors";
import { doors as agentSystemd } from "@systole/agent-systemd/doors";
import { doors as apiHeartbeat } from "@systole/api-heartbeat/doors";
import { doors as authClassic } from "@systole/auth-classic/doors";
import { doors as authSealed } from "@systole/auth-sealed/doors";
import { doors as core } from "@systole/core/doors";
import { doors as daemon } from "@systole/daemon/doors";
import { doors as fenceAgents } from "@systole/fence-agents/doors";
import { doors as fenceStonith } from "@systole/fence-stonith/doors";
import { doors as netLinux } from "@systole/net-linux/doors";
import { doors as sdk } from "@systole/sdk/doors";
import { doors as transportMqtt } from "@systole/transport-mqtt/doors";
import { doors as transportSerial } from "@systole/transport-serial/doors";
import { doors as wire } from "@systole/wire/doors";
import { doors as witness } from "@systole/witness/doors";

export interface FuzzTarget {
  /** Also the name of its corpus. */
  readonly name: string;
  /** What must hold for every input. `feed` throws if it does not. */
  readonly promise: string;
  /** Valid inputs with which the fuzzer starts. Texts are encoded as UTF-8. */
  readonly seeds: readonly (string | Uint8Array)[];
  /** Pieces of the format, which the fuzzer inserts. */
  readonly words?: readonly string[];
  /** True: the target opens files or sockets, so unit tests try fewer inputs. */
  readonly slow?: boolean;
  /**
   * Gives the bytes to the function, and returns its result in a few words. There must be few different results, because the fuzzer compares them.
   */
  feed(bytes: Uint8Array): string | Promise<string>;
}

export function bytesOf(seed: string | Uint8Array): Uint8Array {
  return typeof seed === "string" ? new TextEncoder().encode(seed) : Uint8Array.from(seed);
}

export const TARGETS: readonly FuzzTarget[] = [
  ...core,
  ...sdk,
  ...witness,
  ...daemon,
  ...wire,
  ...apiHeartbeat,
  ...authSealed,
  ...authClassic,
  ...netLinux,
  ...transportSerial,
  ...transportMqtt,
  ...agentOcf,
  ...agentNginx,
  ...agentSystemd,
  ...agentIpaddr,
  ...agentLsb,
  ...fenceAgents,
  ...fenceStonith,
];
