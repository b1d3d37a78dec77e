// Text in the exposition format of Prometheus, version 0.0.4.

export const EXPOSITION_TYPE = "text/plain; version=0.0.4; charset=utf-8";

type Labels = Readonly<Record<string, string | undefined>>;

export interface Sample {
  /** A label without a value is left out. */
  readonly labels?: Labels;
  readonly value: number;
  /** What follows the name, such as `_bucket` in a histogram. */
  readonly suffix?: string;
}

/** All samples of one metric. */
export interface Family {
  readonly name: string;
  readonly type: "gauge" | "counter" | "histogram";
  readonly help: string;
  readonly samples: readonly Sample[];
}

export function flag(value: boolean): number {
  return value ? 1 : 0;
}

/** Families without samples are left out. */
export function exposition(families: readonly Family[]): string {
  return families
    .filter(({ samples }) => samples.length > 0)
    .flatMap(({ name, type, help, samples }) => [
      `# HELP ${name} ${escaped(help)}`,
      `# TYPE ${name} ${type}`,
      ...[...seriesOf(samples)].map(([series, value]) => `${name}${series} ${numberText(value)}`),
    ])
    .map((line) => `${line}\n`)
    .join("");
}

/** Prometheus takes one value for a series. Of samples with the same labels, such as those of two stopped copies, the greatest counts. */
function seriesOf(samples: readonly Sample[]): ReadonlyMap<string, number> {
  const values = new Map<string, number>();
  for (const { suffix = "", labels = {}, value } of samples) {
    const series = suffix + labelText(labels);
    values.set(series, Math.max(value, values.get(series) ?? value));
  }
  return values;
}

function labelText(labels: Labels): string {
  const written = Object.entries(labels).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}="${escaped(value).replaceAll('"', String.raw`\"`)}"`],
  );
  return written.length === 0 ? "" : `{${written.join(",")}}`;
}

function escaped(text: string): string {
  return text.replaceAll("\\", String.raw`\\`).replaceAll("\n", String.raw`\n`);
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  return value === Number.NEGATIVE_INFINITY ? "-Inf" : String(value);
}

export function gauge(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, type: "gauge", help, samples };
}
