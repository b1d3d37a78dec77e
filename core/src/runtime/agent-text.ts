// The one place where the words of a resource agent enter the node. From here they reach the status, the log, peers, the page and mail.
import { type Logger, loggerOf, type ResourceSpec } from "../ports/index.js";
import { isSecretName, mayBeSecret, secretsIn, withoutSecrets } from "../ports/masking.js";
import type { ClusterModel } from "./cluster-model.js";
import { specOf } from "./node-parts.js";

/** As `withoutSecrets`, with the resource's secrets: parameters, arguments such as `passwd=…`, and those within commands and URLs. */
export function agentText(text: string, { parameters, args }: ResourceSpec): string {
  const named = [...Object.entries(parameters), ...args.map((arg) => arg.split(/=(.*)/s))];
  const secrets = named.flatMap(([name = "", value = ""]) =>
    isSecretName(name) && mayBeSecret(value) ? value : [],
  );
  const within = [...Object.values(parameters), args.join(" ")].flatMap(secretsIn);
  return withoutSecrets(text, [...secrets, ...within]);
}

/** The log of plugins. Their field `reason` often quotes a program, so it is masked, with the secrets of the field `resource`. */
export class PluginLog {
  readonly logger: Logger;

  /** `model`: replace it when the configuration changes. */
  constructor(
    log: Logger,
    public model: Pick<ClusterModel, "resources">,
  ) {
    this.logger = loggerOf((level, event, fields) => {
      const { resource, reason } = fields;
      if (typeof reason !== "string") return log[level](event, fields);
      const spec = typeof resource === "string" ? specOf(this.model, resource) : undefined;
      log[level](event, { ...fields, reason: spec ? agentText(reason, spec) : withoutSecrets(reason, []) });
    });
  }
}
