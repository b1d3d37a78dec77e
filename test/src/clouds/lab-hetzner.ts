// The mock of Hetzner Cloud in a lab, whose machines are its servers.
import { FLOATING_IP, type Hetzner, openHetzner } from "./hetzner.js";
import { API_URL, type LabCloud, METADATA_URL, type Provider } from "./lab-cloud.js";

export const ALIAS_IP = "10.20.0.100";
const FIRST_SERVER = 42;
const TOKEN_FILE = "/var/www/token";

export async function hetznerIn(cloud: LabCloud): Promise<Provider & { readonly mock: Hetzner }> {
  const { lab } = cloud;
  const mock = await openHetzner();
  lab.onClose(() => mock.close());
  const { state } = mock;
  const nodeOf = (server: number | null | undefined): string | undefined =>
    lab.names[(server ?? 0) - FIRST_SERVER];
  state.slowMs = 1500;
  state.changed = () => {
    cloud.route(FLOATING_IP, nodeOf(state.floatingIps.get(4711)));
    cloud.route(
      ALIAS_IP,
      nodeOf([...state.servers].find(([, { aliases }]) => aliases.includes(ALIAS_IP))?.[0]),
    );
    for (const [server, { status }] of state.servers) {
      const node = nodeOf(server);
      if (node !== undefined && status === "off" && !lab.power.isOff(node)) void lab.power.switchOff(node);
    }
  };
  lab.nodes[0]?.write([{ path: TOKEN_FILE, text: `${mock.token}\r\n` }]);
  return {
    mock,
    init: [
      "--cloud",
      "hetzner",
      "--cloud-token-file",
      TOKEN_FILE,
      "--cloud-option",
      `api=${API_URL}`,
      "--cloud-option",
      `metadata=${METADATA_URL}`,
    ],
    api: (request) => mock.fetch(request),
    metadata: async ({ url }, node) =>
      url.endsWith("/hetzner/v1/metadata/instance-id")
        ? String(FIRST_SERVER + lab.names.indexOf(node))
        : undefined,
    refusal: (status) =>
      Response.json(
        { error: { code: status === 429 ? "rate_limit_exceeded" : "maintenance", message: "not now" } },
        { status },
      ),
  };
}
