// Parses nginx's configuration language to find directives. Tolerates errors, because nginx itself checks the configuration.

export interface Directive {
  readonly name: string;
  readonly args: readonly string[];
  /** The directives between the braces, if the directive is a block. */
  readonly block?: readonly Directive[];
}

type Token = { readonly kind: "word"; readonly text: string } | { readonly kind: ";" | "{" | "}" };

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

/** Returns the directives of a file, with nested blocks. Never throws. Of a truncated text it returns the directives up to the end. */
export function parseDirectives(text: string): readonly Directive[] {
  const top: Directive[] = [];
  const open: Directive[][] = [top];
  let words: string[] = [];
  for (const token of tokens(text)) {
    const inside = open.at(-1) ?? top;
    if (token.kind === "word") {
      words.push(token.text);
      continue;
    }
    const [name, ...args] = words;
    words = [];
    if (token.kind === ";" && name !== undefined) inside.push({ name, args });
    if (token.kind === "{") {
      const block: Directive[] = [];
      inside.push({ name: name ?? "", args, block });
      open.push(block);
    }
    if (token.kind === "}" && open.length > 1) open.pop();
  }
  return top;
}

function* tokens(text: string): Generator<Token> {
  let at = 0;
  let isLuaBlock = false;
  while (at < text.length) {
    const character = text[at] ?? "";
    if (/\s/.test(character)) {
      at += 1;
    } else if (character === "#") {
      at = endOfLine(text, at);
    } else if (character === "{" && isLuaBlock) {
      // A block in another language, whose braces and semicolons do not belong to nginx's configuration.
      at = endOfLuaBlock(text, at);
      isLuaBlock = false;
      yield { kind: ";" };
    } else if (character === ";" || character === "{" || character === "}") {
      at += 1;
      yield { kind: character };
    } else {
      const word = character === '"' || character === "'" ? quotedWord(text, at) : plainWord(text, at);
      at = word.end;
      isLuaBlock ||= word.text.endsWith("_by_lua_block");
      yield { kind: "word", text: word.text };
    }
  }
}

interface Word {
  readonly text: string;
  /** Offset after the word. */
  readonly end: number;
}

function quotedWord(text: string, start: number): Word {
  const quote = text[start];
  let word = "";
  for (let at = start + 1; at < text.length; at += 1) {
    if (text[at] === quote) return { text: word, end: at + 1 };
    if (text[at] === "\\" && at + 1 < text.length) {
      at += 1;
      word += unescaped(text[at] ?? "");
    } else {
      word += text[at];
    }
  }
  return { text: word, end: text.length };
}

/** Returns the word up to a space, `;` or `{`. It may contain `}`, `#` and variables such as `${name}`. */
function plainWord(text: string, start: number): Word {
  let word = "";
  for (let at = start; at < text.length; at += 1) {
    const character = text[at] ?? "";
    if (character === "\\" && at + 1 < text.length) {
      at += 1;
      word += unescaped(text[at] ?? "");
    } else if (/[\s;]/.test(character) || (character === "{" && text[at - 1] !== "$")) {
      return { text: word, end: at };
    } else {
      word += character;
    }
  }
  return { text: word, end: text.length };
}

function unescaped(character: string): string {
  if (/["'\\]/.test(character)) return character;
  return ESCAPES[character] ?? `\\${character}`;
}

function endOfLine(text: string, start: number): number {
  const end = text.indexOf("\n", start);
  return end === -1 ? text.length : end;
}

/** A brace, or the beginning of what may hide one: a long string or comment, a comment, or a string. */
const LUA_TOKEN = /[{}"']|(?:--)?\[(={0,16})\[|--/g;

function endOfLuaBlock(text: string, start: number): number {
  for (let [at, depth] = [start, 0]; ;) {
    LUA_TOKEN.lastIndex = at;
    const found = LUA_TOKEN.exec(text);
    if (found === null) return text.length;
    const { 0: token, 1: level, index } = found;
    if (token === "}" && depth === 1) return index + 1;
    if (token === "{" || token === "}") [at, depth] = [index + 1, depth + (token === "{" ? 1 : -1)];
    else if (token === "--") at = endOfLine(text, index);
    else if (level === undefined) at = quotedWord(text, index).end;
    else at = text.indexOf(`]${level}]`, index) + 1 || text.length;
  }
}
