// The resource agent `nginx`, and its description for `systole agents describe`.
import { AgentCatalogue, type AgentDescription, definePlugin, ResourceAgent } from "@systole/sdk";
import { NginxAgent } from "./nginx-agent.js";
import { NGINX_PARAMETERS } from "./parameters.js";

export { NGINX_PARAMETERS, type ParameterDescription } from "./parameters.js";

export default definePlugin({
  name: "agent-nginx",
  version: "1.0.0",
  runtimes: ["node"],
  register(host) {
    host.provide(ResourceAgent, "nginx", { useClass: NginxAgent });
    host.provide(AgentCatalogue, "nginx", { useValue: nginxCatalogue });
  },
});

const DESCRIPTION: AgentDescription = {
  title: "nginx with HTTP checks, warm standby and draining of requests",
  text: "Written as nginx, nginx::FILE or nginx::FILE::NAME=VALUE::…; in systole.yaml by name.",
  parameters: NGINX_PARAMETERS.map(({ name, form, default: unset, about }) => ({
    name,
    required: false,
    type: form,
    ...(unset !== "" && { default: unset }),
    title: about,
    text: "",
  })),
  actions: ["start", "stop", "status", "warm"].map((name) => ({ name })),
};

const nginxCatalogue: AgentCatalogue = {
  list: () => Promise.resolve(["native:nginx"]),
  describe: () => Promise.resolve({ ok: true, description: DESCRIPTION }),
};
