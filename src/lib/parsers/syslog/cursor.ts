/** Reads a message with sticky patterns. The text is Latin-1, so that an index is an offset of bytes; `\s` would match bytes of UTF-8 in it. */
import { decoded } from '../event-time/stamps.js';

export class TextCursor {
  at: number;
  readonly text: string;

  constructor(text: string, at = 0) {
    this.text = text;
    this.at = at;
  }

  /** Moves past the match, if there is one. */
  take(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.at;
    const match = pattern.exec(this.text);
    if (match === null) return undefined;
    this.at = pattern.lastIndex;
    return match;
  }

  sees(pattern: RegExp): boolean {
    pattern.lastIndex = this.at;
    return pattern.test(this.text);
  }

  skip(literal: string): boolean {
    if (!this.text.startsWith(literal, this.at)) return false;
    this.at += literal.length;
    return true;
  }
}

export const headerFieldOf = (field: string | undefined): string | undefined =>
  field === undefined || field === '-' || field === '' ? undefined : decoded(field);
