// The standard plugins.
import alerts from "@systole/alerts";
import heartbeatCommands from "@systole/api-heartbeat/commands";
import convert from "@systole/convert";
import { programWith } from "@systole/daemon/host-plugins";
import drill from "@systole/drill";
import explain from "@systole/explain";
import history from "@systole/history";
import reachability from "@systole/reachability";
import report from "@systole/report";
import simulate from "@systole/simulate";
import sync from "@systole/sync";
import tickle from "@systole/tickle";
import web from "@systole/web";
import wire from "@systole/wire";

/** These add commands, keys and work in the background. Each loads its code only when it has work. */
// prettier-ignore
const ALWAYS = [explain, history, report, simulate, sync, drill, web, wire, reachability, alerts, convert, heartbeatCommands, tickle];

/** These are imported when a configuration needs or names them. */
const ON_DEMAND = {
  "agent-command": () => import("@systole/agent-command"),
  "agent-function": () => import("@systole/agent-function"),
  "agent-haproxy": () => import("@systole/agent-haproxy"),
  "agent-ipaddr": () => import("@systole/agent-ipaddr"),
  "agent-lsb": () => import("@systole/agent-lsb"),
  "agent-nginx": () => import("@systole/agent-nginx"),
  "agent-ocf": () => import("@systole/agent-ocf"),
  "agent-postgresql": () => import("@systole/agent-postgresql"),
  "agent-systemd": () => import("@systole/agent-systemd"),
  "api-heartbeat": () => import("@systole/api-heartbeat"),
  "api-pacemaker": () => import("@systole/api-pacemaker"),
  "auth-classic": () => import("@systole/auth-classic"),
  "auth-sealed": () => import("@systole/auth-sealed"),
  "cloud-aws": () => import("@systole/cloud-aws"),
  "cloud-hetzner": () => import("@systole/cloud-hetzner"),
  "fence-agents": () => import("@systole/fence-agents"),
  "fence-function": () => import("@systole/fence-function"),
  "fence-meatware": () => import("@systole/fence-meatware"),
  "fence-sbd": () => import("@systole/fence-sbd"),
  "fence-stonith": () => import("@systole/fence-stonith"),
  "fence-suicide": () => import("@systole/fence-suicide"),
  "membership-swim": () => import("@systole/membership-swim"),
  "net-linux": () => import("@systole/net-linux"),
  "notifier-function": () => import("@systole/notifier-function"),
  "quorum-etcd": () => import("@systole/quorum-etcd"),
  "quorum-majority": () => import("@systole/quorum-majority"),
  "quorum-ping": () => import("@systole/quorum-ping"),
  "quorum-witness": () => import("@systole/quorum-witness"),
  "transport-http": () => import("@systole/transport-http"),
  "transport-mqtt": () => import("@systole/transport-mqtt"),
  "transport-ping": () => import("@systole/transport-ping"),
  "transport-serial": () => import("@systole/transport-serial"),
  "transport-udp": () => import("@systole/transport-udp"),
};

export const STANDARD_PLUGINS: ReturnType<typeof programWith> = programWith(ALWAYS, ON_DEMAND);
