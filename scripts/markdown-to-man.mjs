// Converts Markdown to the text of a man page. A table becomes a list of terms, because a terminal is too narrow for its columns.
import { Lexer } from "marked";

/** Escapes what groff would interpret. Quotes and dashes in code must stay as they are typed. */
export function escaped(text, isCode = false) {
  const safe = text
    .replaceAll("\\", "\\e")
    .replaceAll("`", "\\(ga")
    .replaceAll("^", "\\(ha")
    .replaceAll("~", "\\(ti");
  return isCode ? safe.replaceAll("-", "\\-").replaceAll("'", "\\(aq").replaceAll('"', "\\(dq") : safe;
}

/** Code and bold text become bold, a link becomes its text. */
function spans(tokens) {
  const span = ({ type, text, raw, tokens: inner }) => {
    if (type === "codespan") return `\\fB${escaped(text, true)}\\fR`;
    if (type === "strong") return `\\fB${spans(inner).replaceAll(/\\f[BR]/g, "")}\\fR`;
    if (inner !== undefined) return spans(inner);
    return raw.startsWith("<!--") ? "" : escaped((text ?? " ").replaceAll(/\s*\n\s*/g, " "));
  };
  return tokens.map(span).join("");
}

export const inline = (text) => spans(Lexer.lexInline(text));

/** A line of text must not begin with a character that makes it a request. */
const line = (text) => (/^[.']/.test(text) ? `\\&${text}` : text);

export const term = (name, text) => `.TP\n${line(name)}\n${line(text)}\n`;

export const verbatim = (text) =>
  `.PP\n.RS 4\n.nf\n${text
    .split("\n")
    .map((one) => line(escaped(one, true)))
    .join("\n")}\n.fi\n.RE\n`;

/** The first column becomes the terms. A column without a title that says the same in each row is left out. */
function table({ header, rows }) {
  const [titles, ...body] = [header, ...rows].map((cells) => cells.map(({ tokens }) => spans(tokens)));
  const isIdle = (column) =>
    titles[column] === "" && body.every((cells) => cells[column] === body[0]?.[column]);
  const shown = [...titles.keys()].filter((column) => column > 0 && !isIdle(column));
  return body
    .map((cells) => {
      const parts = shown
        .filter((column) => (cells[column] ?? "") !== "")
        .map((column) =>
          column === shown[0] || titles[column] === ""
            ? cells[column]
            : `${titles[column]}: ${cells[column]}`,
        );
      return term(cells[0], parts.map(line).join("\n.br\n"));
    })
    .join("");
}

const paragraph = ({ tokens }) => `.PP\n${line(spans(tokens))}\n`;
const blocks = (tokens) => tokens.map((token) => WRITERS[token.type]?.(token) ?? "").join("");

const WRITERS = {
  code: ({ text }) => verbatim(text),
  table,
  paragraph,
  text: paragraph,
  blockquote: ({ tokens }) => blocks(tokens),
  list: ({ items }) => items.map(({ tokens }) => blocks(tokens).replace(".PP", ".IP \\(bu 2")).join(""),
  heading: ({ depth, tokens }) => {
    const title = spans(tokens);
    if (depth > 2) return `.SS ${title}\n`;
    return depth === 2 ? `.SH ${title.replaceAll(/\\f[BR]/g, "").toUpperCase()}\n` : "";
  },
};

/** The sections of a page. What stands before its first section is called DESCRIPTION. */
export function sections(markdown) {
  const text = blocks(Lexer.lex(markdown));
  return text.startsWith(".SH") ? text : `.SH DESCRIPTION\n${text}`;
}
