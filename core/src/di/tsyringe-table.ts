// The only file that uses tsyringe. The services of each cluster are in a child container of their own.
import "reflect-metadata/lite"; // Must be imported before tsyringe, which needs the metadata functions of `Reflect`.
import { container as root, type DependencyContainer } from "tsyringe";
import type { ServiceTable } from "./container.js";

export class TsyringeTable implements ServiceTable {
  readonly #services: DependencyContainer = root.createChildContainer();

  offer(key: symbol, make: () => unknown): void {
    this.#services.register(key, { useFactory: make });
  }

  get(key: symbol): unknown {
    return this.#services.resolve(key);
  }
}
