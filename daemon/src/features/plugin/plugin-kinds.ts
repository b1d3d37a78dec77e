// The kinds of plugins that `systole plugin new` can create. They are in a file of their own because the command line loads them at every start.

export interface PluginKind {
  /** Name of the port. The directory of the template has the same name. */
  readonly port: string;
  /** Prefix of the names of such plugins. */
  readonly prefix: string;
  /** Returns the lines of systole.yaml that select the provider `name`. */
  readonly use: (name: string) => string;
  /** An example of the configuration that the template needs. */
  readonly with?: string;
}

const noSelection = () => "";

export const PLUGIN_KINDS: readonly PluginKind[] = [
  {
    port: "transport",
    prefix: "transport",
    with: "{ address: 192.0.2.1, peer: 192.0.2.2, port: 6941 }",
    use: (name) => `transports: [${name}]\n`,
  },
  {
    port: "authenticator",
    prefix: "auth",
    with: "{ keyFile: /etc/ha.d/plugin.key }",
    use: (name) => `authenticator: ${name}\n`,
  },
  { port: "resource-agent", prefix: "agent", use: noSelection },
  {
    port: "fence-device",
    prefix: "fence",
    with: "{ url: https://pdu.example, nodes: [alpha, bravo] }",
    use: (name) => `fence: [${name}]\n`,
  },
  { port: "membership", prefix: "membership", use: (name) => `membership: ${name}\n` },
  { port: "resource-policy", prefix: "policy", use: (name) => `policy: ${name}\n` },
  {
    port: "quorum",
    prefix: "quorum",
    with: "{ url: https://witness.example }",
    use: (name) => `quorum: [${name}]\n`,
  },
  { port: "store", prefix: "store", use: (name) => `store: ${name}\n` },
  {
    port: "notifier",
    prefix: "notifier",
    with: "{ url: https://chat.example/events }",
    use: (name) => `notifiers: [${name}]\n`,
  },
  { port: "check", prefix: "check", use: noSelection },
  { port: "command", prefix: "command", use: noSelection },
];
