/** Translates the arguments of `search` into LogQL. */
import { isBeyondAscii, labelName } from '../../services/query/common/records.js';
import { UsageError } from '../common/failure.js';
import { escapeControls, escapeQuotedControls } from '../common/format.js';
import { areSubstrings, quoteRegexp, regexpOfPatterns, type Patterns } from './patterns.js';

/**
 * Returns a LogQL string literal. It has no control characters, so a query can be shown on a terminal and copied from
 * there.
 */
export function quote(text: string): string {
  if (/["\\]/.test(text) && !text.includes('`') && escapeControls(text) === text) return `\`${text}\``;
  // In LogQL \x85 would be a byte, and not the character.
  return escapeQuotedControls(JSON.stringify(text));
}

export const isGlob = (name: string): boolean => /[*?[]/.test(name);

/** Parses a list such as `web,api-*`. @throws UsageError */
export function topicNames(list: string): string[] {
  const names = [...new Set(list.split(',').map((name) => name.trim()))];
  if (names.includes('')) throw new UsageError('the name of a topic is empty', 'For all topics, write "*".');
  const shard = names.find((name) => name.includes('#'));
  if (shard !== undefined)
    throw new UsageError(`${shard} names a shard`, 'A search covers all shards: give the name of the topic.');
  return names;
}

/** The result means the same in RE2 and in JavaScript. `*` matches `/` too. */
export function regexpOfGlob(glob: string): string {
  return glob.replaceAll(/\[([!^]?)([\w./:-]+)\]|\*+|./gs, (token, not?: string, members?: string) => {
    if (members !== undefined) return `[${not ? '^' : ''}${members.replace(/^:/, '\\:')}]`;
    return token.startsWith('*') ? '.*' : token === '?' ? '.' : quoteRegexp(token);
  });
}

/** A label, under its name in a hit, may have one of these values. */
export type LabelChoices = ReadonlyMap<string, readonly string[]>;

export function labelChoices(pairs: readonly (readonly [key: string, value: string])[]): LabelChoices {
  const choices = new Map<string, string[]>();
  for (const [key, value] of pairs) {
    const name = isBeyondAscii(key) ? key : labelName(key);
    choices.set(name, [...(choices.get(name) ?? []), value]);
  }
  return choices;
}

function oneOf(name: string, values: readonly string[], asRegexp: (value: string) => string, isExact = true): string {
  if (values.length === 1 && isExact) return `${name}=${quote(values[0] ?? '')}`;
  return `${name}=~${quote(values.map(asRegexp).join('|'))}`;
}

function lineFilter(patterns: Patterns): string {
  const { texts, isInverted } = patterns;
  const scope = patterns.scope === undefined ? '' : `${patterns.isPlain ? 'plain ' : ''}${patterns.scope} `;
  if (areSubstrings(patterns))
    return isInverted
      ? texts.map((text) => ` != ${scope}${quote(text)}`).join('')
      : ` |= ${scope}${texts.map(quote).join(' or ')}`;
  const regexp = regexpOfPatterns(patterns);
  if (texts.includes('') && !isInverted && !patterns.isWholeWord && !patterns.isWholeLine) return '';
  return ` ${isInverted ? '!~' : '|~'} ${scope}${quote(regexp)}`;
}

export function logQueryOf(topics: readonly string[], labels: LabelChoices, patterns: Patterns): string {
  const matchers = [oneOf('topic', topics, regexpOfGlob, !topics.some(isGlob))];
  let stages = lineFilter(patterns);
  for (const [name, values] of labels) {
    // A selector cannot tell such names of one length apart.
    if (isBeyondAscii(name)) stages += ` | ${oneOf(`field(${quote(name)})`, values, quoteRegexp)}`;
    else matchers.push(oneOf(name, values, quoteRegexp));
  }
  return `{${matchers.join(', ')}}${stages}`;
}

/** Event times are 64 bits of nanoseconds. */
const timeMsMax = 9_223_372_036_854;

/**
 * Returns the metric query that counts a log query's hits from `sinceMs` up to `untilMs`, with the time to
 * evaluate it at. Returns undefined when no record can have such a time.
 */
export function countQueryOf(
  logQuery: string,
  sinceMs = -timeMsMax,
  untilMs = timeMsMax,
  by: readonly string[] = ['topic'],
): { readonly query: string; readonly endNanos: bigint } | undefined {
  const startMs = Math.max(sinceMs, -timeMsMax);
  const endMs = Math.min(untilMs, timeMsMax);
  if (startMs >= endMs) return undefined;
  return {
    query: `sum by (${by.join(', ')}) (count_over_time(${logQuery} [${endMs - startMs}ms]))`,
    // A LogQL range includes its end and excludes its start; --since and --until are the other way round.
    endNanos: BigInt(endMs) * 1_000_000n - 1n,
  };
}
