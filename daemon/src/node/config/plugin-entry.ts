// An entry of `plugins` in systole.yaml, and where its plugin comes from.
import type { PluginOrigin } from "@systole/core";

/** Of a packed plugin. */
export const DIGEST: RegExp = /^sha256:[\da-f]{64}$/;

/** `directory`: that of the configuration. */
export function originOf(
  { use, digest }: { readonly use: string; readonly digest?: string | undefined },
  directory: string,
): PluginOrigin {
  return { specifier: use, directory, ...(digest !== undefined && { digest }) };
}

/** The plugins that Systole configures, by other keys of systole.yaml (model-plugins.ts) or by entries that its commands write, and their ports. */
export const CONFIGURED_BY_SYSTOLE: Readonly<Record<string, string>> = {
  "agent-command": "resource-agent",
  "agent-haproxy": "resource-agent",
  "agent-ipaddr": "resource-agent",
  "agent-lsb": "resource-agent",
  "agent-nginx": "resource-agent",
  "agent-ocf": "resource-agent",
  "agent-postgresql": "resource-agent",
  "agent-systemd": "resource-agent",
  "api-heartbeat": "companion",
  "api-pacemaker": "agent-programs",
  "auth-classic": "authenticator",
  "auth-sealed": "sealer",
  "cloud-aws": "cloud",
  "cloud-hetzner": "cloud",
  "fence-stonith": "fence-device",
  "net-linux": "network",
  "quorum-majority": "quorum",
  "quorum-ping": "quorum",
  "quorum-witness": "quorum",
  "transport-http": "transport",
  "transport-mqtt": "transport",
  "transport-ping": "transport",
  "transport-serial": "transport",
  "transport-udp": "transport",
};
