// All problems of the status and of `systole doctor`, and the typed way to report one. docs/reference/problems.md is made from these declarations.
import type { ProblemTraits } from "@systole/sdk/daemon";
import {
  type Finding,
  type ProblemDeclaration,
  type ProblemFields,
  problemMaker,
} from "@systole/core/problems";
import { DOCTOR_PROBLEMS } from "./of-doctor.js";
import { STATUS_PROBLEMS } from "./of-status.js";

export interface DeclaredProblem extends ProblemDeclaration, ProblemTraits {
  /** For the reference: what the text does not say. */
  readonly meaning?: string;

  /** It keeps no node from taking over, or an update causes it, so it does not stop an update. */
  readonly permitsUpdate?: true;
}

const PROBLEMS = { ...STATUS_PROBLEMS, ...DOCTOR_PROBLEMS } satisfies Record<string, DeclaredProblem>;

type Name = keyof typeof PROBLEMS;
type Maker<Names extends Name, Result> = <One extends Names>(
  name: One,
  about: readonly string[],
  fields: ProblemFields<(typeof PROBLEMS)[One]>,
) => Result;
export type Found = Finding & { readonly about: string[] };

export const newFinding: Maker<Name, Found> = (name, about, fields) => ({
  ...problemMaker(PROBLEMS)(name, about, fields),
  about: [...about],
});

/** The status does not say why a problem matters. */
export const newAlert: Maker<keyof typeof STATUS_PROBLEMS, Omit<Found, "matters">> = (...args) => {
  const { matters: _matters, ...alert } = newFinding(...args);
  return alert;
};

/** Empty for the problem of a plugin, or of a later version. */
export function declarationOf({ name }: { readonly name: string }): Partial<DeclaredProblem> {
  return Object.hasOwn(PROBLEMS, name) ? PROBLEMS[name as Name] : {};
}

export function isProblem({ name }: { readonly name: string }, ...names: readonly Name[]): boolean {
  return names.some((one) => one === name);
}

/** Whether `systole status` shows it. */
export function isStatusAlert({ name }: { readonly name: string }): boolean {
  return Object.hasOwn(STATUS_PROBLEMS, name);
}
