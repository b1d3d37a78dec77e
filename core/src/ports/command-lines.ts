// Commands that a message advises. They work when they are pasted into a shell, whatever the names in them are.

/** A list stands for several words, and undefined for none. */
export type CommandValue = string | number | undefined | readonly string[];

/** A tag for templates that quotes each value for a POSIX shell, as in ``commandLine`systole clear ${group}` ``. */
export function commandLine(texts: readonly string[], ...values: readonly CommandValue[]): string {
  const words: Word[] = [];
  let isInWord = false;
  const add = (piece: string, index: number, isValue: boolean): void => {
    const last = isInWord && index === 0 ? words.pop() : undefined;
    const text = (last?.text ?? "") + (isValue ? shellWord(piece) : piece);
    if (text !== "")
      words.push({ text, dash: last ? last.dash : piece.startsWith("-") && (isValue ? "value" : "option") });
    isInWord = text !== "";
  };
  for (const [at, text] of texts.entries()) {
    text.split(" ").forEach((piece, index) => add(piece, index, false));
    [values[at] ?? []].flat().forEach((one, index) => add(String(one), index, true));
  }
  return withOperandsLast(words).join(" ");
}

/** As `commandLine`, between the backticks that mark a command in a sentence. */
export function advised(texts: readonly string[], ...values: readonly CommandValue[]): string {
  return `\`${commandLine(texts, ...values)}\``;
}

/** Splits a sentence so that the pieces with odd indexes are its commands, with their backticks. */
export function splitAtCommands(sentence: string): readonly string[] {
  return sentence.split(/(?<![^ (])(`[a-z][\w-]* [^`]*`)/);
}

interface Word {
  readonly text: string;
  /** What begins the word with a dash: the template, or a value. */
  readonly dash: "option" | "value" | false;
}

/** An operand that begins with a dash must follow `--`, and the options must precede that. Templates have their options last. */
function withOperandsLast(words: readonly Word[]): readonly string[] {
  const texts = words.map(({ text }) => text);
  const first = words.findIndex(({ dash }) => dash !== false);
  if (words[first]?.dash !== "value") return texts;
  const operands = words.findIndex(({ dash }) => dash === "option");
  const options = operands < 0 ? [] : texts.splice(operands);
  return texts.toSpliced(first, 0, ...options, "--");
}

/** The word has no backtick, which would end the command in its sentence, and no white space that a reader may collapse. */
function shellWord(text: string): string {
  if (/^[\p{L}\p{M}\p{N}_@%+:,./-][\p{L}\p{M}\p{N}_@%+:,./=-]*$/u.test(text)) return text;
  const octal = (byte: number): string => `\\${byte.toString(8).padStart(3, "0")}`;
  const inner = text
    .replaceAll("'", "'\\''")
    .replaceAll(/ (?= )/g, " ''")
    .replaceAll(
      /`|[^\S \n]/g,
      (one) => `'"$(printf '${Array.from(new TextEncoder().encode(one), octal).join("")}')"'`,
    );
  return `'${inner}'`;
}
