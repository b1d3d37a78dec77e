// Manages an example service: a file that exists while the resource runs on this node. Replace `start`, `stop` and `status` by the commands of your
// service. An exception becomes a failed operation, with the line that has thrown it.
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  type AgentDefinition,
  Config,
  fields,
  inject,
  type OperationResult,
  type Resource,
  schemaOf,
} from "@systole/sdk";

interface Parameters {
  /** Absent: the name of the resource. */
  readonly file: string | undefined;
}

const RUNNING = { ok: true, state: "running" } as const;
const STOPPED = { ok: true, state: "stopped" } as const;

export class TemplateNameAgent implements AgentDefinition<Parameters> {
  /** Any Standard Schema can replace this, such as one of zod or valibot. */
  readonly parameters = fields({
    file: schemaOf((written) => {
      if (written === undefined || (typeof written === "string" && !written.startsWith("/"))) return written;
      throw new Error("write the name of a file, without its directory");
    }),
  });

  constructor(@inject(Config) private readonly config: { readonly directory: string }) {}

  /** Must succeed only when the service answers, and also when it is running already. */
  start(resource: Resource<Parameters>, signal: AbortSignal): Promise<OperationResult> {
    return writeFile(this.pathOf(resource), "", { signal }).then(() => RUNNING);
  }

  /** Must succeed only when nothing of the service runs on this node any more, and also when it was stopped already. */
  async stop(resource: Resource<Parameters>, signal: AbortSignal): Promise<OperationResult> {
    signal.throwIfAborted();
    await rm(this.pathOf(resource), { force: true });
    return STOPPED;
  }

  async status(resource: Resource<Parameters>, signal: AbortSignal): Promise<OperationResult> {
    signal.throwIfAborted();
    return existsSync(this.pathOf(resource)) ? RUNNING : STOPPED;
  }

  private pathOf({ name, parameters }: Resource<Parameters>): string {
    return join(this.config.directory, parameters.file ?? name.replaceAll("/", "-"));
  }
}
