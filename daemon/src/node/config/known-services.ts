// The services that the daemon knows by name: what releases have promised, and what no script or unit can be asked.

/**
 * The plugin `agent-NAME` of these services needs no entry in `plugins`. Each service runs once on a node, as /usr/sbin/NAME and without `su`, keeps no
 * data of its own, and has opened its sockets when its start returns.
 */
export const SERVICE_AGENTS: readonly string[] = ["nginx", "haproxy"];
/** Every release has had this agent, so no plugin of an operator has its name. */
export const ALWAYS_BUILT_IN = "nginx";
/** In a configuration this bare name means the init script, not the built-in agent. */
export const FORMER_SCRIPT = "haproxy";

/** Web servers and proxies, as scripts, units or OCF agents. They keep no data of their own. */
export const PROXY =
  /^(?:\w+:){0,2}(?:nginx|haproxy|apache2?|httpd|lighttpd|caddy|varnish)(?:@[\w.-]+|\.service)?$/;
/** `init` calls a cluster with such a service `web`. */
export const WEB_SERVER = /^(?:nginx|haproxy|apache2?|httpd|caddy|lighttpd)$/;
/** Agents, scripts and units of disks and virtual machines. */
export const DISK =
  /^(?:Filesystem|LVM|LVM-activate|drbd|drbddisk|drbdupper|Raid1|mdraid|ZFS|iSCSILogicalUnit|VirtualDomain|Xen)$|\.mount$/;
export const DATABASE =
  /^(?:pgsql|pgsqlms|postgresql|mysqld?|mariadb|galera|redis|redis-server|mongod|db2|oracle|ids|sybaseASE|SAPDatabase|rabbitmq-[\w-]+)(?:@[\w.-]+|\.service)?$/;
