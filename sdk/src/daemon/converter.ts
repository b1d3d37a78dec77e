// Readers of other programs' configurations, for `systole convert FILES`.
import { type NodeCondition, type PlacementRules, type Token, token } from "@systole/core/ports";

/** It runs in the operator's process, and injects nothing. The converters of configured plugins are asked first. */
export interface Converter {
  /** Undefined: the files are not of its kind. Rejects with `CONFIG_INVALID` if they are, and cannot be converted. */
  convert(sources: readonly SourceFile[], around: Conversion): Promise<Converted | undefined>;
}

export const Converter: Token<Converter> = token<Converter>("daemon/converter", 1);

export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

export interface Converted {
  /** systole.yaml comes first. It may name `cluster.key`, which the command adds. */
  readonly files: readonly { readonly name: string; readonly text: string; readonly mode: number }[];
  /** Differences, and what should be checked by hand. */
  readonly notes: readonly string[];
}

/** What the options and this machine add to the files. */
export interface Conversion {
  readonly self: string;
  readonly haDirectory: string;
  readonly nodes: readonly { readonly name: string; readonly address: string | undefined }[];
  readonly interfaces: readonly string[];
  readonly format: FormatRules;
  /** The interface of this machine that is in the network of the address. */
  interfaceFor(address: string): string | undefined;
  addressOf(host: string): string | undefined;
  userExists(name: string): boolean;
  filesMatching(pattern: string): readonly SourceFile[];
}

/** The rules of systole.yaml in this version of Systole. */
export interface FormatRules {
  readonly maxNodes: number;
  readonly maxGroups: number;
  readonly nodeName: RegExp;
  /** The errors of a whole file that do not depend on a machine. */
  errorsIn(text: string): readonly string[];
  /** Reads a resource such as `192.0.2.10/24/eth0`. */
  address(
    text: string,
  ): { readonly ok: true; readonly text: string } | { readonly ok: false; readonly message: string };
  /** Whether the service of this agent is known to keep no data, so that it can have `handover`. */
  isProxy(agent: string): boolean;
  conditionText(condition: NodeCondition): string;
  meets(condition: NodeCondition, node: string, attributes: ReadonlyMap<string, string>): boolean;
  /** `places`: paths such as `["constraints", 2]`. */
  contradictionsIn(rules: PlacementRules): readonly {
    readonly message: string;
    /** The message without its advice, if constraints cannot all hold. */
    readonly conflict?: string;
    readonly places: readonly (readonly (string | number)[])[];
  }[];
}
