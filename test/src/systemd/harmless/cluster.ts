// The cluster of the harmless rounds: nginx behind a packaged unit and an OCF resource, a resource in a function, and a person as the fence device.
import { fileURLToPath } from "node:url";
import { parse, stringify } from "yaml";
import { YAML_FILE } from "../../lab-kit/machine-files.js";
import { bootThree } from "../guide.js";
import type { Machine, Site } from "../site.js";
import { Visitors, writePages } from "../visitors.js";
import { ADDRESS, healthy } from "../web-cluster.js";

export const BACKEND_PORT = 8787;
/** The package of the shop leaves this file if its service ran while it had stopped it. */
export const RAN_MEANWHILE = "/root/ran-meanwhile";

const BACKEND = fileURLToPath(new URL("../../../dist/systemd/harmless/backend.js", import.meta.url));
const KEY = "a-key-that-is-long-enough-to-be-one";

/** Its starts and stops take as many seconds as /run/shop-delay says. Its package works on the data as those of Debian's databases do. */
const MAKE_SHOP = `mkdir -p shop/DEBIAN shop/lib/systemd/system && cd shop
printf 'Package: shop\\nVersion: 1\\nArchitecture: all\\nMaintainer: root <root@localhost>\\nDescription: a shop\\n' > DEBIAN/control
cat > lib/systemd/system/shop.service <<'END'
[Service]
ExecStartPre=sh -c 'sleep $(cat /run/shop-delay || echo 0)'
ExecStart=sleep infinity
ExecStop=sh -c 'sleep $(cat /run/shop-delay || echo 0)'
[Install]
WantedBy=multi-user.target
END
cat > DEBIAN/postinst <<'END'
#!/bin/sh
systemctl daemon-reload
[ -n "$2" ] || exit 0
systemctl stop shop
for _ in 1 2 3 4 5 6; do sleep 1; ! systemctl is-active --quiet shop || touch ${RAN_MEANWHILE}; done
deb-systemd-invoke restart shop.service || true
END
chmod +x DEBIAN/postinst && cd .. && dpkg-deb --build shop && dpkg --install shop.deb`;

/** Its next check first runs the script /run/next-check. With the parameter `flaw` it never starts, or dies after a second. */
const CACHE_AGENT = `#!/bin/sh
mark=/run/cache-$OCF_RESOURCE_INSTANCE
case $1 in
meta-data) echo '<resource-agent name="cache"><parameters><parameter name="flaw"/></parameters><actions><action name="start"/><action name="stop"/><action name="monitor"/></actions></resource-agent>' ;;
start) [ "$OCF_RESKEY_flaw" != start ] && touch $mark || exit 1; [ -z "$OCF_RESKEY_flaw" ] || (sleep 1; rm -f $mark) >/dev/null 2>&1 & ;;
stop) rm -f $mark ;;
monitor) [ -e $mark ] || exit 7; ! mv /run/next-check /run/this-check 2>/dev/null || sh /run/this-check ;;
esac
`;

const PLUGINS = `
- use: fence-meatware
- use: agent-function
  with:
    agents:
      function:record: { url: "http://192.0.2.100:${BACKEND_PORT}/", key: { file: /etc/ha.d/function.key }, cluster: web }`;

const GROUPS = `
groups:
  web: { resources: [${ADDRESS}/24, shop, cache, nginx] }
  dns: { resources: [record] }
resources:
  shop: { agent: "systemd:shop", handover: true }
  cache: { agent: "ocf:test:cache", handover: true }
  record: { agent: "function:record", monitor: { every: 5s } }`;

export interface Configuration {
  plugins: unknown[];
  groups: Record<string, { resources: string[] }>;
  resources: Record<string, object>;
}

export interface HarmlessCluster {
  readonly site: Site;
  readonly nodes: readonly Machine[];
  readonly witness: Machine | undefined;
  readonly visitors: Visitors;
}

/** With two nodes the third machine is their witness. */
export async function formCluster(site: Site, count: 2 | 3): Promise<HarmlessCluster> {
  const all = await bootThree(site);
  const [[alpha, , charlie], nodes] = [all, all.slice(0, count)];
  site.host.spawn([process.execPath, BACKEND, "192.0.2.100", String(BACKEND_PORT)], "ignore", {
    SYSTOLE_KEY: KEY,
  });
  await Promise.all(all.map((machine) => machine.must("apt-get -y install nginx")));
  await Promise.all(nodes.map(installServices));
  await alpha.must(`systole init --cluster web --preset vm --address ${ADDRESS} --no-start`);
  await edit(alpha, (file) => ({
    ...file,
    plugins: [...file.plugins, ...parse(PLUGINS)],
    fence: ["meatware"],
  }));
  await alpha.must("systemctl enable --now systole");
  await alpha.must("for _ in $(seq 60); do systole status --json | grep -q started && break; sleep 1; done");
  for (const node of nodes.slice(1))
    await node.must(/systole join \S+ \w+/.exec(await alpha.must("systole invite"))?.[0] ?? "false");
  if (count === 2) {
    const said = await charlie.must("systole witness init web");
    await alpha.must(/systole witness add .*/.exec(said)?.[0] ?? "false", /\b[\w-]{40,}/.exec(said)?.[0]);
  }
  await edit(alpha, (file) => ({ ...file, ...parse(GROUPS) }));
  await alpha.must("systole apply");
  await Promise.all(nodes.map(healthy));
  return { site, nodes, witness: count === 2 ? charlie : undefined, visitors: new Visitors(site, ADDRESS) };
}

export async function edit(node: Machine, change: (file: Configuration) => object): Promise<void> {
  await node.must(`cat > ${YAML_FILE}`, stringify(change(parse(await node.must(`cat ${YAML_FILE}`)))));
}

async function installServices(node: Machine): Promise<void> {
  await writePages(node);
  await node.must(MAKE_SHOP);
  await node.write("/usr/lib/ocf/resource.d/test/cache", CACHE_AGENT);
  await node.write("/etc/ha.d/function.key", KEY);
  await node.must("chmod +x /usr/lib/ocf/resource.d/test/* && chmod 600 /etc/ha.d/function.key");
  await node.must("systemctl disable --now nginx");
}
