// How a problem is declared: once, with its text, its consequence and its advice. Systole and its plugins do it alike.
import { filledIn, type Placeholders } from "./templates.js";

/** Something that will go wrong at the next failover. The three texts are sentences for operators, without a full stop. */
export interface Finding {
  /** `outage`: users are not served now. `degraded`: they are, and an operator should act. */
  readonly level: "outage" | "degraded";
  /** For programs: the same for each finding of this kind, such as `certificate-expires`. */
  readonly name: string;
  /** The groups, resources, nodes or files that it is about. */
  readonly about: readonly string[];
  /** What was found. */
  readonly text: string;
  /** Why that matters when a node fails. */
  readonly matters: string;
  /** What to do. */
  readonly advice: string;
}

/** The texts of a finding. `{node}` stands for a field. A part in square brackets is left out if a field in it is undefined or empty. In a command between backticks, fields are quoted for a shell. */
export interface ProblemDeclaration extends Pick<Finding, "text" | "matters" | "advice"> {
  /** Default `degraded`. */
  readonly level?: Finding["level"];
}

/** A value for each name in braces. `advice` and `level` replace those of the declaration. */
export type ProblemFields<Declared extends ProblemDeclaration> = Record<
  Placeholders<Declared["text" | "advice"]>,
  string | number | undefined | readonly string[]
> & { readonly advice?: string | undefined; readonly level?: Finding["level"] };

/** Takes declarations by the name of their problem, and returns a function that makes findings. A misspelt name or field does not compile. */
export function problemMaker<const Catalogue extends Readonly<Record<string, ProblemDeclaration>>>(
  catalogue: Catalogue,
): <Name extends keyof Catalogue & string>(
  name: Name,
  about: readonly string[],
  fields: ProblemFields<Catalogue[Name]>,
) => Finding {
  return (name, about, fields) => {
    const { level = "degraded", text, matters, advice } = catalogue[name] as ProblemDeclaration;
    return {
      level: fields.level ?? level,
      name,
      about,
      text: filledIn(text, fields),
      matters,
      advice: fields.advice ?? filledIn(advice, fields),
    };
  };
}
