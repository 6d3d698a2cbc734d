/** Finds where statements end. The server parses them. */

/** What may hold a semicolon that ends nothing, each also unfinished at the end of the text; a word; any other character. */
const token =
  /--.*|\/\*[^]*?(?:\*\/|$)|[eE]'(?:\\[^]|''|[^'\\])*(?:'|\\?$)|'[^']*'?|"[^"]*"?|(\$(?:[\p{L}_][\p{L}\d_]*)?\$)[^]*?(?:\1|$)|[\p{L}\d_][\p{L}\d_$]*|\S/gu;

export interface Split {
  /** Each without its semicolon. Those that have only comments are left out. */
  readonly statements: string[];
  /** What follows the last semicolon; empty if that is only space and finished comments. */
  readonly rest: string;
}

export function splitStatements(text: string): Split {
  const statements: string[] = [];
  let start: number | undefined;
  for (const { 0: found, index } of text.matchAll(token)) {
    if (found === ';') {
      if (start !== undefined) statements.push(text.slice(start, index));
      start = undefined;
    } else if (!/^--|^\/\*[^]*\*\/$/.test(found)) {
      start ??= index;
    }
  }
  return { statements, rest: start === undefined ? '' : text.slice(start) };
}
