// The arbiter as a Worker of Cloudflare. daemon/bundle.mjs bundles it.
import {
  type DurableNamespace,
  type DurableNodeClass,
  durableNode,
  fetchDurableNode,
} from "@systole/core/workers";
import sealer from "@systole/auth-sealed/stored";
import { nodeOf, SECRET_NAME, secretIn, stateName } from "@systole/daemon/arbiter";

interface Env {
  readonly ARBITER: DurableNamespace;
  readonly [SECRET_NAME]?: string;
}

export const Arbiter: DurableNodeClass<Env> = durableNode((env: Env) =>
  nodeOf(secretIn(env[SECRET_NAME]), sealer),
);

export default {
  fetch: (request: Request, env: Env): Promise<Response> =>
    fetchDurableNode(env.ARBITER, stateName(secretIn(env[SECRET_NAME])), request),
};
