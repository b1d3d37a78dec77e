// Writes a text as its difference from another one, the base. This is LZ77 over words instead of characters, with the base as the dictionary, so it
// also shortens a text that repeats itself. A word is what stands between two commas, because the texts are JSON.
//
// A difference is a list of steps with commas between them: `=WORD` adds a word, and `START+COUNT` (base 36) repeats earlier words. The words of the
// base are counted first. A difference that begins with `*` is the text itself.
import { TRANSFER_LIMITS } from "../limits.js";

const COMMA = ",";
const WORD = "=";
const PLAIN = "*";
/** Texts with more words are not compared, because that would delay the sign of life. */
const MOST_WORDS = 100_000;

export function difference(base: string, text: string): string {
  const [known, added] = [wordsOf(base), wordsOf(text)];
  if (known.length > MOST_WORDS || added.length > MOST_WORDS) return PLAIN + text;
  const shared = Math.min(known.length, added.length);
  let [head, tail] = [0, 0];
  while (head < shared && known[head] === added[head]) head += 1;
  while (head + tail < shared && known.at(-1 - tail) === added.at(-1 - tail)) tail += 1;
  // Most changes are small, so only the words between the common head and tail are searched.
  const lastAt = new Map<string | undefined, number>();
  for (let at = head; at < known.length - tail; at += 1) lastAt.set(known[at], at);
  const words = known.concat(added);
  const steps = head === 0 ? [] : [repetition(0, head)];
  const end = words.length - tail;
  for (let at = known.length + head; at < end;) {
    const from = lastAt.get(words[at]);
    let count = 1;
    if (from !== undefined) while (at + count < end && words[from + count] === words[at + count]) count += 1;
    const word = WORD + words[at];
    const repeated = from === undefined ? word : repetition(from, count);
    steps.push(count === 1 && word.length <= repeated.length ? word : repeated);
    for (const next = at + count; at < next; at += 1) lastAt.set(words[at], at);
  }
  if (tail > 0) steps.push(repetition(known.length - tail, tail));
  return steps.join(COMMA);
}

/** The text from which `difference` was made. Undefined: the steps are invalid, or the text would be too long. */
export function patched(base: string, steps: string): string | undefined {
  if (steps.startsWith(PLAIN)) return steps.slice(PLAIN.length);
  const words = wordsOf(base);
  const first = words.length;
  let characters = 0;
  const add = (word: string | undefined): boolean => {
    if (word === undefined) return false;
    characters += word.length;
    return words.push(word) - first <= MOST_WORDS && characters <= TRANSFER_LIMITS.characters;
  };
  for (const step of wordsOf(steps)) {
    if (step.startsWith(WORD)) {
      if (add(step.slice(WORD.length))) continue;
      return undefined;
    }
    const [start = Number.NaN, count = 0] = step.split("+", 2).map((digits) => Number.parseInt(digits, 36));
    if (!(count > 0)) return undefined;
    for (let at = start; at < start + count; at += 1) if (!add(words[at])) return undefined;
  }
  return words.slice(first).join(COMMA);
}

function wordsOf(text: string): string[] {
  return text === "" ? [] : text.split(COMMA, MOST_WORDS + 1);
}

function repetition(start: number, count: number): string {
  return `${start.toString(36)}+${count.toString(36)}`;
}
