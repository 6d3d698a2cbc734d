/** Separates the statements that concern the session from queries, which go to the SQL engine. */
import { textOfTokens, type SqlToken } from '../../sql/catalog/tokens.js';
import { parseCopy, type Copy } from './copy.js';
import { CommandParser } from './parser.js';
import { notSupported } from './wire/sql-state.js';

/** An undefined name stands for ALL. */
export type Command =
  | { readonly type: 'empty' | 'discard' | 'unlisten' }
  | { readonly type: 'query'; readonly sql: string }
  | Copy
  /** An undefined value stands for DEFAULT. */
  | { readonly type: 'set'; readonly name: string; readonly value: string | undefined; readonly isLocal: boolean }
  | { readonly type: 'show' | 'reset' | 'deallocate' | 'close'; readonly name: string | undefined }
  | { readonly type: 'begin' | 'set transaction'; readonly isolation: string }
  | { readonly type: 'commit' | 'rollback'; readonly isChained: boolean }
  | { readonly type: 'savepoint' | 'release' | 'rollback to'; readonly name: string }
  | { readonly type: 'declare'; readonly name: string; readonly sql: string; readonly isBinary: boolean }
  | { readonly type: 'fetch' | 'move'; readonly name: string; readonly rows: number };

function settingName(parser: CommandParser): string {
  if (parser.take('time zone')) return 'timezone';
  if (parser.take('transaction isolation level')) return 'transaction_isolation';
  const name = parser.name();
  return parser.take('.') ? `${name}.${parser.name()}` : name;
}

/**
 * Returns the isolation level. READ WRITE is accepted, because it is the default of drivers, and each write is refused
 * anyway.
 */
function transactionModes(parser: CommandParser): string {
  let isolation = 'read committed';
  while (parser.next !== undefined) {
    if (parser.take(',', 'read only', 'read write', 'deferrable', 'not deferrable')) continue;
    if (!parser.take('isolation level')) parser.fail();
    isolation = parser.take('read committed', 'read uncommitted', 'repeatable read', 'serializable') ?? parser.fail();
  }
  return isolation;
}

function set(parser: CommandParser): Command {
  if (parser.take('transaction', 'session characteristics as transaction')) {
    return { type: 'set transaction', isolation: transactionModes(parser) };
  }
  const isLocal = parser.take('local', 'session') === 'local';
  const phrase = parser.take('time zone', 'names', 'schema');
  const name = phrase
    ? { 'time zone': 'timezone', names: 'client_encoding', schema: 'search_path' }[phrase]
    : settingName(parser);
  if (phrase === undefined && !parser.take('to', '=')) parser.fail();
  if (parser.take('default')) return { type: 'set', name, value: undefined, isLocal };
  const tokens = [parser.token(), ...parser.rest()];
  return { type: 'set', name, value: tokens.map(({ value }) => value).join(''), isLocal };
}

function end(parser: CommandParser, type: 'commit' | 'rollback'): Command {
  parser.take('work', 'transaction');
  if (type === 'rollback' && parser.take('to savepoint', 'to')) return { type: 'rollback to', name: parser.name() };
  return { type, isChained: parser.take('and chain', 'and no chain') === 'and chain' };
}

function declare(parser: CommandParser): Command {
  const name = parser.name();
  const isBinary = parser.take('binary') !== undefined;
  parser.take('asensitive', 'insensitive');
  if (parser.take('scroll', 'no scroll') === 'scroll')
    throw notSupported('a cursor can only move forward: leave out SCROLL');
  if (parser.take('cursor with hold')) throw notSupported('a cursor ends with its transaction: leave out WITH HOLD');
  if (!parser.take('cursor for', 'cursor without hold for')) parser.fail();
  return { type: 'declare', name, sql: textOfTokens(parser.rest()), isBinary };
}

function fetch(parser: CommandParser, type: 'fetch' | 'move'): Command {
  const backward = parser.take('prior', 'first', 'last', 'absolute', 'relative', 'backward', '-', 'forward -');
  parser.take('next', 'forward');
  const count = parser.next?.kind === 'number' ? Math.floor(Number(parser.token().text)) : 1;
  if (backward !== undefined || count === 0)
    throw notSupported('a cursor can only move forward: use NEXT, FORWARD, ALL or a count');
  const rows = parser.take('all') ? Infinity : count;
  parser.take('from', 'in');
  return { type, name: parser.name(), rows };
}

const nameOrAll = (parser: CommandParser): string | undefined => (parser.take('all') ? undefined : parser.name());

function sessionCommand(parser: CommandParser): Command | undefined {
  if (parser.take('set')) return set(parser);
  if (parser.take('begin work', 'begin transaction', 'begin', 'start transaction')) {
    return { type: 'begin', isolation: transactionModes(parser) };
  }
  if (parser.take('commit', 'end')) return end(parser, 'commit');
  if (parser.take('rollback', 'abort')) return end(parser, 'rollback');
  if (parser.take('savepoint')) return { type: 'savepoint', name: parser.name() };
  if (parser.take('release savepoint', 'release')) return { type: 'release', name: parser.name() };
  if (parser.take('deallocate prepare', 'deallocate')) return { type: 'deallocate', name: nameOrAll(parser) };
  if (parser.take('close')) return { type: 'close', name: nameOrAll(parser) };
  if (parser.take('discard all')) return { type: 'discard' };
  if (parser.take('unlisten *')) return { type: 'unlisten' };
  if (parser.take('copy')) return parseCopy(parser);
  if (parser.take('declare')) return declare(parser);
  const type = parser.take('show', 'reset', 'fetch', 'move');
  if (type === 'fetch' || type === 'move') return fetch(parser, type);
  return type && { type, name: parser.take('all') ? undefined : settingName(parser) };
}

/** @throws PostgresError */
export function parseCommand(tokens: readonly SqlToken[]): Command {
  if (tokens.length === 0) return { type: 'empty' };
  const parser = new CommandParser(tokens);
  const command = parser.take('show tables') ? undefined : sessionCommand(parser);
  if (command === undefined) return { type: 'query', sql: textOfTokens(tokens) };
  return parser.next === undefined ? command : parser.fail();
}
