/** `COPY ... TO STDOUT`, by which psql's `\copy`, connectorx and ADBC read. */
import { isKey, textOfTokens, type SqlToken } from '../../sql/catalog/tokens.js';
import { unescaped } from '../../sql/dialect/spelling.js';
import { copyHeader, copyTrailer } from '../../sql/postgres/types.js';
import { commandComplete, copyData, copyDone, copyOutResponse } from './wire/backend.js';
import { notSupported, PostgresError, shown, SqlState } from './wire/sql-state.js';
import type { CopyOptions } from '../../sql/common/sql.js';
import type { CommandParser } from './parser.js';
import type { ResultRows } from './rows.js';
import type { Channel } from './wire/channel.js';

export interface Copy {
  readonly type: 'copy';
  readonly sql: string;
  readonly options: CopyOptions;
}

/** Reads the text up to the parenthesis that closes the one just taken. */
function enclosed(parser: CommandParser): string {
  const tokens: SqlToken[] = [];
  for (let depth = 1; ;) {
    const token = parser.token();
    depth += Number(isKey(token, '(')) - Number(isKey(token, ')'));
    if (depth === 0) return textOfTokens(tokens);
    tokens.push(token);
  }
}

function queryOf(parser: CommandParser): string {
  if (parser.take('(')) return enclosed(parser);
  const names = [parser.token()];
  while (parser.take('.')) names.push(parser.token());
  return `SELECT ${parser.take('(') ? enclosed(parser) : '*'} FROM ${names.map(({ text }) => text).join('.')}`;
}

function stringOf(parser: CommandParser): string {
  parser.take('as');
  if (parser.next?.kind !== 'string') parser.fail();
  const token = parser.token();
  return /^e'/i.test(token.text) ? unescaped(token) : token.value;
}

/** Reads options in parentheses, or in the older notation without them. */
function writtenOptions(parser: CommandParser): Map<string, string> {
  const options = new Map<string, string>();
  parser.take('with');
  const isList = parser.take('(') !== undefined;
  while (isList ? !parser.take(')') : parser.next !== undefined) {
    const name = parser.name();
    if (name === 'csv' || name === 'binary') options.set('format', name);
    else if (name === 'format') options.set(name, parser.token().value);
    else if (name === 'header')
      options.set(name, isList && !isKey(parser.next, ',', ')') ? parser.token().value : 'true');
    else if (name === 'delimiter' || name === 'null') options.set(name, stringOf(parser));
    else throw notSupported(`COPY has no option ${shown(name)} here: use FORMAT, HEADER, DELIMITER and NULL`);
    if (isList && !isKey(parser.next, ')') && !parser.take(',')) parser.fail();
  }
  return options;
}

function optionsOf(written: ReadonlyMap<string, string>): CopyOptions {
  const format = (['text', 'csv', 'binary'] as const).find((each) => each === (written.get('format') ?? 'text'));
  if (format === undefined) throw notSupported('the formats of COPY are text, csv and binary');
  if (format === 'binary' && written.size > 1) throw notSupported('a binary COPY has no other options');
  const delimiter = written.get('delimiter') ?? (format === 'csv' ? ',' : '\t');
  if (Buffer.byteLength(delimiter) !== 1 || /[a-z\d\\."\r\n]/.test(delimiter))
    throw notSupported(
      `${shown(delimiter)} cannot be the delimiter of COPY: use one character such as a comma or a tab`,
    );
  const header = written.get('header') ?? 'false';
  if (!/^(true|on|1|false|off|0)$/i.test(header)) throw notSupported('the HEADER of COPY is true or false');
  const nullText = written.get('null') ?? (format === 'csv' ? '' : '\\N');
  return { format, hasHeader: /^(true|on|1)$/i.test(header), delimiter, nullText };
}

/** Parses the rest of the statement after the word COPY. */
export function parseCopy(parser: CommandParser): Copy {
  const sql = queryOf(parser);
  if (!parser.take('to stdout')) {
    const message = 'COPY only reads, and only for the client: write COPY ... TO STDOUT, or \\copy in psql';
    throw new PostgresError(SqlState.readOnlyTransaction, message, 'SQL_NOT_ALLOWED');
  }
  return { type: 'copy', sql, options: optionsOf(writtenOptions(parser)) };
}

export async function sendCopy(
  channel: Channel,
  rows: ResultRows,
  { format, hasHeader }: CopyOptions,
  signal: AbortSignal,
): Promise<void> {
  channel.send(copyOutResponse(format === 'binary', (await rows.fields(signal)).length));
  const messages = await rows.send(channel, Infinity, false, signal);
  // The header is sent with the first row, so it is still missing if there were no rows.
  if (format === 'binary')
    channel.send(copyData(messages === 0 ? Buffer.concat([copyHeader, copyTrailer]) : copyTrailer));
  channel.send(copyDone, commandComplete(`COPY ${Math.max(0, messages - Number(hasHeader))}`));
}
