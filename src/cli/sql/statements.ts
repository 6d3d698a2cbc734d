/** Finds where statements end. The server parses them. */

/**
 * Matches a line comment, the start of a block comment, quoted text (even if unterminated), a word, or any other
 * character. A semicolon within a comment or quotes does not end a statement.
 */
const token =
  /--.*|\/\*|[eE]'(?:\\[^]|''|[^'\\])*(?:'|\\?$)|'[^']*'?|"[^"]*"?|(\$(?:[\p{L}_][\p{L}\d_]*)?\$)[^]*?(?:\1|$)|[\p{L}\d_][\p{L}\d_$]*|\S/gu;

export interface Split {
  /** The statements without their semicolons. Those that have only comments are left out. */
  readonly statements: string[];
  /** The text after the last semicolon; empty if that is only space and finished comments. */
  readonly rest: string;
}

export function splitScript(text: string): Split {
  const statements: string[] = [];
  let start: number | undefined;
  token.lastIndex = 0;
  for (let match = token.exec(text); match !== null; match = token.exec(text)) {
    const { 0: found, index } = match;
    if (found === ';') {
      if (start !== undefined) statements.push(text.slice(start, index));
      start = undefined;
    } else if (found === '/*') {
      const end = commentEnd(text, index);
      if (end === undefined) start ??= index;
      token.lastIndex = end ?? text.length;
    } else if (!found.startsWith('--')) {
      start ??= index;
    }
  }
  return { statements, rest: start === undefined ? '' : text.slice(start) };
}

/** Returns the end of a block comment, which may be nested, or undefined if it is unterminated. */
function commentEnd(text: string, start: number): number | undefined {
  let depth = 0;
  for (const { 0: edge, index } of text.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += edge === '/*' ? 1 : -1;
    if (depth === 0) return start + index + edge.length;
  }
  return undefined;
}
