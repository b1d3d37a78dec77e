// The names, addresses and files that the machines of a lab have unless a test gives others.
import { GATEWAY, nginxConf } from "./cluster-files.js";
import type { ViewFile } from "./host-view.js";

export const TWO = ["alpha", "bravo"] as const;
export const THREE = [...TWO, "charlie"] as const;
export const FIVE = [...THREE, "delta", "echo"] as const;
/** The address that their cluster serves. */
export const WEB = "10.10.180.20";
export const YAML_FILE = "/etc/ha.d/systole.yaml";

/** Names get 10.10.180.11 and the following addresses. */
export function addressesOf(
  nodes: readonly string[] | Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  if (!Array.isArray(nodes)) return nodes as Readonly<Record<string, string>>;
  return Object.fromEntries(nodes.map((name, index) => [name, `10.10.180.${11 + index}`]));
}

/** A machine on which nginx is installed, with a page that names the machine. */
export function machineFiles(name: string, addresses: Readonly<Record<string, string>>): readonly ViewFile[] {
  const hosts = Object.entries({ localhost: "127.0.0.1", ...addresses, gateway: GATEWAY });
  return [
    { path: "/etc/hosts", text: hosts.map(([host, address]) => `${address} ${host}\n`).join("") },
    { path: "/etc/hostname", text: `${name}\n` },
    { path: "/etc/nginx/nginx.conf", text: nginxConf() },
    { path: "/var/log/nginx/error.log", text: "" },
    { path: "/var/www/html/index.html", text: `this is ${name}!\n` },
  ];
}

export const SHARED_KEY = "a-key-of-this-test";

/** A systole.yaml that is written by hand, and the key beside it. Only for tests of such a file; others use `Lab.open`. */
export function yamlFiles(text: string): readonly ViewFile[] {
  return [
    { path: YAML_FILE, text },
    { path: "/etc/ha.d/cluster.key", text: `${SHARED_KEY}\n`, mode: 0o600 },
  ];
}

/** The lines of such a file with which the nodes reach each other. */
export function memberLines(nodes: Parameters<typeof addressesOf>[0]): string {
  const lines = Object.entries(addressesOf(nodes)).map(
    ([name, address]) => `  ${name}: { address: ${address} }\n`,
  );
  return `nodes:
${lines.join("")}media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }`;
}

export function resourceScript(name: string, text: string): ViewFile {
  return { path: `/etc/ha.d/resource.d/${name}`, text, mode: 0o755 };
}

export const MARKS = "/run/marks";
/** The resource `mark::NAME`. It is only a file in `MARKS`, so that its agent takes almost no time. */
export const MARK_SCRIPT: ViewFile = resourceScript(
  "mark",
  `#!/bin/sh
case $2 in
start) [ -d ${MARKS} ] || mkdir -p ${MARKS}; : > ${MARKS}/$1 ;;
stop) rm -f ${MARKS}/$1 ;;
status) if [ -e ${MARKS}/$1 ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`,
);
