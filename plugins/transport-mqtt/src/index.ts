/** Provides MQTT brokers as media and as quorums, with MQTT 3.1.1 and 5 over TCP, TLS and WebSocket. @packageDocumentation */
import { Clock, ClusterAccess, definePlugin, Logger, Quorum, Transport } from "@systole/sdk";
import { MqttConfig, readCredentials } from "./broker-config.js";
import { BrokerQuorum, MqttTransport } from "./mqtt-transport.js";

export type { MqttConfig, MqttConfigInput } from "./broker-config.js";

export default definePlugin({
  name: "transport-mqtt",
  version: "1.0.0",
  runtimes: ["node"],
  config: MqttConfig,
  register(host, { cluster, prefix, brokers }) {
    for (const broker of brokers) {
      const name = `mqtt:${broker.name}`;
      // Transport and quorum share one connection, which is open while the medium is in use.
      let medium: MqttTransport | undefined;
      const mediumOf = (access: ClusterAccess, clock: Clock, log: Logger): MqttTransport =>
        (medium ??= new MqttTransport({
          broker,
          cluster,
          prefix,
          node: () => access.view().node,
          clock,
          log,
          credentials: readCredentials,
          random: Math.random,
        }));
      host.provide(Transport, name, { inject: [ClusterAccess, Clock, Logger], create: mediumOf });
      host.provide(Quorum, name, {
        inject: [ClusterAccess, Clock, Logger],
        create: (access, clock, log) => new BrokerQuorum(mediumOf(access, clock, log), broker.answerMs),
      });
    }
  },
});
