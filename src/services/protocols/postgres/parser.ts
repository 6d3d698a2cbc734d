/** Reads the tokens of a statement that the listener runs itself. */
import { identifierOf, isKey, type SqlToken } from '../../sql/catalog/tokens.js';
import { PostgresError, shown, SqlState } from './wire/sql-state.js';

/** PostgreSQL's own limit is 63. */
const nameLengthMax = 255;

export function checkedName(name: string): string {
  if (name.length <= nameLengthMax) return name;
  throw new PostgresError(SqlState.limitExceeded, `the name ${shown(name)} is longer than ${nameLengthMax} characters`);
}

export class CommandParser {
  readonly #tokens: readonly SqlToken[];
  #at = 0;

  constructor(tokens: readonly SqlToken[]) {
    this.#tokens = tokens;
  }

  get next(): SqlToken | undefined {
    return this.#tokens[this.#at];
  }

  /** Takes the first of these phrases that comes next. */
  take<Phrase extends string>(...phrases: readonly Phrase[]): Phrase | undefined {
    const found = phrases.find((phrase) =>
      phrase.split(' ').every((key, index) => isKey(this.#tokens[this.#at + index], key)),
    );
    this.#at += found?.split(' ').length ?? 0;
    return found;
  }

  token(): SqlToken {
    const token = this.next ?? this.fail();
    this.#at += 1;
    return token;
  }

  name(): string {
    const name = checkedName(identifierOf(this.next) ?? this.fail());
    this.#at += 1;
    return name;
  }

  rest(): SqlToken[] {
    const rest = this.#tokens.slice(this.#at);
    this.#at = this.#tokens.length;
    return rest;
  }

  fail(): never {
    const where = this.next === undefined ? 'the end of the statement' : shown(this.next.text);
    throw new PostgresError(SqlState.syntaxError, `syntax error at ${where}`);
  }
}
