// Redis with asynchronous replicas.
import { ask, type Database, type Machine, sh } from "./database.js";

const CONFIGURATION = "/etc/redis/redis.conf";

function replication(machine: Machine): Promise<string> {
  return ask(machine, "timeout 5 redis-cli info replication");
}

export const REDIS: Database = {
  name: "Redis",
  agent: "redis",
  protocol: "redis",
  server: /^redis-server$/,
  isAsynchronous: () => true,
  parameters: () => ({ config: CONFIGURATION }),
  async create(machines) {
    // A server starts as a primary unless its configuration names another one.
    const text =
      "protected-mode no\ndir /var/lib/redis\nrepl-diskless-sync-delay 0\nreplicaof no-such-master 6379\n";
    for (const machine of machines) {
      machine.write([{ path: CONFIGURATION, text }]);
      await sh(machine, "chown redis: /var/lib/redis");
    }
  },
  isPrimary: async (machine) => (await replication(machine)).includes("role:master"),
  followers: async (primary) => (await replication(primary)).match(/state=online/g)?.length ?? 0,
};
