// How a problem is declared: once, with its text, its consequence and its advice. Systole and its plugins do it alike.
import { filledIn, type Placeholders } from "./templates.js";

/** Something that will go wrong at the next failover. Its texts are short, whole sentences for operators. */
export interface Finding {
  /** `outage`: users are not served now. `degraded`: they are, and an operator should act. */
  readonly level: "outage" | "degraded";
  /** For programs: the same for each finding of this kind, such as `certificate-expires`. */
  readonly name: string;
  /** The groups, resources, nodes or files that it is about. */
  readonly about: readonly string[];
  /** The problem without its cause. Absent: `text` names no cause, and serves as the title. */
  readonly title?: string | undefined;
  /** What is wrong, and why. */
  readonly text: string;
  /** Why that matters when a node fails. */
  readonly matters: string;
  /** What to do. */
  readonly advice: string;
}

/** The texts of a finding. `{node}` stands for a field. A part in square brackets is left out if a field in it is undefined or empty. In a command between backticks, fields are quoted for a shell. */
export interface ProblemDeclaration extends Pick<Finding, "text" | "matters" | "advice"> {
  /** A second sentence, with the cause. `text` is then the title of the finding. */
  readonly why?: string;
  /** Default `degraded`. */
  readonly level?: Finding["level"];
}

/** A value for each name in braces. `advice` and `level` replace those of the declaration. */
export type ProblemFields<Declared extends ProblemDeclaration> = Record<
  Placeholders<Declared["text" | "advice"] | (Declared extends { why: infer Why extends string } ? Why : "")>,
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
    const { level = "degraded", text, why = "", matters, advice } = catalogue[name] as ProblemDeclaration;
    const [title, cause] = [filledIn(text, fields), filledIn(why, fields)];
    return {
      level: fields.level ?? level,
      name,
      about,
      ...(cause === "" ? { text: title } : { title, text: `${title} ${cause}` }),
      matters,
      advice: fields.advice ?? filledIn(advice, fields),
    };
  };
}
