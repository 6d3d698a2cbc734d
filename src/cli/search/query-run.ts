/** Handles progress, gaps, `--explain` and error hints for `search`, `query` and `patterns`. */
import { gapText } from '../../lib/base/shards.js';
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import type { EmptySearchCause, Gap, LogboomClient, QueryOptions, QueryStats, Searched } from '../../client/index.js';
import { makeContext, type CommandContext } from '../common/context.js';
import { CommandError, hasOwnHint, isTokenRefusal, setHint, UsageError } from '../common/failure.js';
import {
  displayWidthOf,
  escapeControls,
  formatBytes,
  formatCount,
  formatDuration,
  formatTime,
  makePalette,
} from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { suggestName } from '../common/stream-names.js';
import { ProgressBar } from '../output/progress.js';
import type { HitStyle } from './hit-output.js';
import { staleOffer, withQueryClient, type StaleCommandOptions } from '../common/stale.js';

export interface QueryCommandOptions extends StaleCommandOptions, HitStyle {
  /** The value of `--deadline` if the user gave it. The default would cut long queries short. */
  readonly pageDeadlineMs: number | undefined;
  readonly since?: number;
  readonly until?: number;
  readonly limit?: number;
  readonly pageToken?: string;
  readonly tailToken?: string;
  readonly reverse?: boolean;
  readonly follow?: boolean;
  readonly partial?: boolean;
  readonly explain?: boolean;
  readonly color?: 'auto' | 'always' | 'never';
}

export const msToNanos = (timeMs: number | undefined): bigint | undefined =>
  timeMs === undefined ? undefined : BigInt(Math.floor(timeMs)) * 1_000_000n;

const summed = [
  'blocksSkipped',
  'blocksCounted',
  'blocksScanned',
  'blocksUnfiltered',
  'recordsScanned',
  'recordsUnindexed',
  'bytesScanned',
  'remoteRequests',
  'remoteBytes',
  'cachedBytes',
] as const;

const progressDelayMs = 100;
/** A hit waits about this long to be printed. */
const pageBudgetMs = 1000;

/** Returns a text such as `42 % searched, complete back to 2026-01-31T12:00:00.000Z`. */
export function searchedText({ share, timeNanos }: Searched, isBackward: boolean): string {
  const percent = `${Math.floor(100 * share)} % searched`;
  if (timeNanos === undefined) return percent;
  // Records at the time itself may be missing, so it is rounded toward the complete side.
  const time = formatTime(Number(timeNanos / 1_000_000n) + (isBackward ? 1 : 0));
  return `${percent}, complete ${isBackward ? 'back' : 'up'} to ${time}`;
}

export class QueryCommandRun {
  readonly context: CommandContext;
  readonly client: LogboomClient;
  readonly options: QueryCommandOptions;
  readonly #startedMs = performance.now();
  readonly #queries: string[] = [];
  readonly #pages: QueryStats[] = [];
  readonly #gaps = new Map<string, Gap>();
  #progress: QueryStats | undefined;
  #searched: Searched | undefined;
  #paging: { readonly isBackward: boolean } | undefined;

  constructor(context: CommandContext, client: LogboomClient, options: QueryCommandOptions) {
    this.context = context;
    this.client = client;
    this.options = options;
  }

  /** The options that all requests of this run share. */
  get request(): QueryOptions {
    const { since, until, partial, pageDeadlineMs } = this.options;
    return {
      startNanos: msToNanos(since),
      endNanos: msToNanos(until),
      allowPartial: partial,
      onGap: partial ? (gap) => this.#reportGap(gap) : undefined,
      onProgress: (stats) => (this.#progress = stats),
      deadlineMs: pageDeadlineMs,
      signal: this.context.signal,
    };
  }

  /** With `--deadline` pages have no budget, because each would end in time and the command could run for any time. */
  budgetMs(wantedMs = pageBudgetMs): number | undefined {
    return this.options.pageDeadlineMs === undefined ? wantedMs : undefined;
  }

  /** The query that an error is about. */
  get lastQuery(): string {
    return this.#queries.at(-1) ?? '';
  }

  get hasAnswer(): boolean {
    return this.#pages.length > 0;
  }

  get isIncomplete(): boolean {
    return this.#gaps.size > 0;
  }

  /** Whether no shard was searched, as when a selector names a topic that is misspelt, or that the token may not read. */
  get searchedNothing(): boolean {
    return this.#pages.every(({ shards }) => shards === 0) && !this.isIncomplete;
  }

  /** Says how far the pages have got, if the server has told. */
  get howFar(): string | undefined {
    return this.#searched && searchedText(this.#searched, this.#paging?.isBackward === true);
  }

  /** Call this before a query is sent. @param paging is given for a query with a time budget */
  begin(query: string, paging?: { readonly isBackward: boolean }): void {
    this.#paging = paging;
    this.#queries.push(query);
    if (this.options.explain)
      this.context.note(`query    ${query.split('\n').map(escapeControls).join('\n         ')}`);
  }

  /** Call this with the statistics of each response. */
  count(stats: QueryStats, searched?: Searched): void {
    this.#progress = undefined;
    this.#searched = searched;
    this.#pages.push(stats);
  }

  /** Shows progress on a terminal while the response is awaited. */
  async awaited<Answer>(answer: Promise<Answer>): Promise<Answer> {
    const bytesBefore = this.#work().bytesScanned;
    const progress = new ProgressBar(this.context.io.stderr, () => {
      const { recordsDone = 0, recordsTotal = 0, bytesScanned = 0, elapsedMs = 0 } = this.#progress ?? {};
      const bytes = { bytes: this.#work().bytesScanned + bytesScanned, bytesBefore, totalBytes: undefined };
      if (this.#searched !== undefined) return { ...bytes, share: this.#searched.share };
      // These counts include the records outside the time range, so the bar would fall back after the first page.
      const expectsPage = this.#paging !== undefined && elapsedMs < 2 * pageBudgetMs;
      return {
        ...bytes,
        records: recordsDone,
        share: recordsTotal > 0 && !expectsPage ? recordsDone / recordsTotal : undefined,
      };
    });
    // A quick response leaves the terminal alone, which the command after a pipe may be writing to.
    const timer = setTimeout(() => progress.start(), progressDelayMs);
    try {
      return await answer;
    } finally {
      clearTimeout(timer);
      progress.stop();
    }
  }

  /** Returns undefined if the cause would not be shown, or is not found. The result stands without it, so errors are ignored. */
  async whyEmpty(search: string): Promise<EmptySearchCause | undefined> {
    const { follow, pageToken } = this.options;
    if (this.context.format !== 'text' || follow || pageToken !== undefined || this.isIncomplete) return undefined;
    const why = await this.client.search.whyEmpty(search, { ...this.request, knownEmpty: true }).catch(() => undefined);
    return why?.cause === 'unknown' ? undefined : why;
  }

  /** Prints a note only with text output. */
  remark(text: string): void {
    if (this.context.format === 'text') this.context.note(this.context.messagePalette.dim(text));
  }

  /** Returns the parsed times as flags, because a misunderstood time would otherwise look like an empty result. */
  get timeFlags(): string {
    const { since, until } = this.options;
    const flag = (name: string, timeMs?: number): string =>
      timeMs === undefined ? '' : ` ${name} ${formatTime(timeMs)}`;
    return flag('--since', since) + flag('--until', until);
  }

  /** Returns the fields that every query has in its last JSON line. */
  summary(): object {
    const gaps = [...this.#gaps.values()];
    return { gaps, explain: this.options.explain ? { queries: this.#queries, ...this.#work() } : undefined };
  }

  /** Prints the statistics so far, if `--explain` was given. */
  explain(): void {
    if (!this.options.explain) return;
    const work = this.#work();
    const count = (name: keyof typeof work): string => formatCount(work[name]);
    const lines = [
      `shards   ${count('shards')}`,
      `blocks   ${count('blocksSkipped')} skipped, ${count('blocksCounted')} counted, ${count('blocksScanned')} scanned`,
      ...unfilteredLines(work.blocksUnfiltered),
      `records  ${count('recordsScanned')} scanned, ${count('recordsUnindexed')} of them without an index`,
      `bytes    ${formatBytes(work.bytesScanned)} scanned`,
      ...remoteLines(work),
      `time     ${timeText(work.serverMs)} on the server, ${timeText(work.totalMs)} in all` +
        (work.requests > 1 ? `; sums of ${count('requests')} requests` : ''),
    ];
    this.context.note(lines.join('\n'));
  }

  #work(): Record<(typeof summed)[number] | 'shards' | 'requests' | 'serverMs' | 'totalMs', number> {
    const sum = (name: keyof QueryStats): number => this.#pages.reduce((total, page) => total + page[name], 0);
    return {
      requests: this.#pages.length,
      shards: this.#pages.reduce((most, { shards }) => Math.max(most, shards), 0),
      ...(Object.fromEntries(summed.map((name) => [name, sum(name)])) as Record<(typeof summed)[number], number>),
      serverMs: Math.round(sum('elapsedMs')),
      totalMs: Math.round(performance.now() - this.#startedMs),
    };
  }

  /** Reports each gap once, although every page repeats that of an unavailable shard. */
  #reportGap(gap: Gap): void {
    const { topic, shard, reason, fromSeq, toSeq } = gap;
    const key = [topic, shard, reason, fromSeq, toSeq].join(' ');
    if (this.#gaps.has(key)) return;
    const isFirstOfReason = ![...this.#gaps.values()].some((known) => known.reason === reason);
    this.#gaps.set(key, gap);
    const text = escapeControls(`incomplete: ${gapText(gap)} (${reason})`);
    const { io, messagePalette } = this.context;
    this.context.note(`${io.stderr.isTTY === true ? '\r\u001b[K' : ''}${messagePalette.yellow(text)}`);
    if (reason === 'NOT_LEADER' && isFirstOfReason && !this.options.stale) this.context.note(staleOffer);
  }
}

function unfilteredLines(blocks: number): string[] {
  if (blocks === 0) return [];
  return [
    `index    a line filter could use little or no index in ${formatCount(blocks)} of the scanned blocks.`,
    '         Each alternative needs three letters or five digits in a row, or 16 bytes, before',
    '         any stage that rewrites the line. Filter a shorter number by its field.',
    '         Segments of releases before 0.5.0 need more until they are reindexed.',
  ];
}

/** Returns the lines of `--explain` on repository reads, or none if all records were on the disks. */
export function remoteLines(work: Pick<QueryStats, 'remoteRequests' | 'remoteBytes' | 'cachedBytes'>): string[] {
  const { remoteRequests, remoteBytes, cachedBytes } = work;
  if (remoteRequests + cachedBytes === 0) return [];
  const fetched = `${formatCount(remoteRequests)} ${remoteRequests === 1 ? 'request' : 'requests'}, ${formatBytes(remoteBytes)} fetched`;
  return [`remote   ${fetched}, ${formatBytes(cachedBytes)} from the cache`];
}

const timeText = (timeMs: number): string => (timeMs < 1000 ? `${timeMs} ms` : formatDuration(timeMs));

/** Runs `action`. An output that nobody reads any more ends it quietly. */
export async function withQueryRun(
  io: CommandIo,
  options: QueryCommandOptions,
  action: (run: QueryCommandRun) => Promise<void>,
): Promise<void> {
  const { since, until, color = 'auto' } = options;
  if (since !== undefined && until !== undefined && since >= until)
    throw new UsageError(`--since (${formatTime(since)}) is not before --until (${formatTime(until)})`);
  const usual = makeContext(io, options.output);
  const palette = color === 'auto' ? usual.palette : makePalette(color === 'always');
  const context = { ...usual, palette, messagePalette: color === 'never' ? palette : usual.messagePalette };
  await withQueryClient(io, options, async (client) => {
    const run = new QueryCommandRun(context, client, options);
    try {
      await action(run);
    } catch (error) {
      // An interrupt is an error, so that a script does not mistake a partial result for a complete one.
      if (io.interrupted.aborted)
        throw new CommandError('INTERRUPTED', 'interrupted: not everything was searched', run.howFar);
      if (context.output.closed.aborted) return;
      if (isLogboomError(error) && !hasOwnHint(error)) {
        const hint = await hintOf(error, run);
        if (hint !== undefined) setHint(error, hint);
      }
      throw error;
    }
  });
}

async function hintOf(
  error: LogboomError,
  { client, lastQuery, options }: QueryCommandRun,
): Promise<string | undefined> {
  const { reason, facts } = error;
  if ('line' in facts && 'column' in facts) return pointAt(lastQuery, Number(facts['line']), Number(facts['column']));
  // Partial results do not help a caller who may no longer read.
  if (isTokenRefusal(error) || reason === 'PERMISSION_DENIED') return undefined;
  if ('shard' in facts && !options.partial && facts['no_majority'] !== 'all') {
    const partial = 'Give --partial to see the remaining results and a list of what is missing.';
    return 'no_majority' in facts ? `${partial}\n${staleOffer}` : partial;
  }
  if (reason === 'STREAM_NOT_FOUND')
    return (
      (await suggestName(client, error, 'topic')) ?? 'The topic comes before the pattern. See `logboom topic list`.'
    );
  if (reason === 'DEADLINE_EXCEEDED')
    return 'Narrow the query with --since or with labels, or raise --deadline and the server’s query.timeoutMs.';
  if (facts['limit'] === 'query.timeoutMs' && options.pageDeadlineMs !== undefined)
    return 'Without --deadline, a search or a count runs in pages that stay within this limit.';
  if (reason.startsWith('PAGE_TOKEN_'))
    return 'Give the token as it was printed, with the same query, --since, --until and direction.';
  return undefined;
}

const excerptCharacters = 60;

/** Returns the line of the query, and a caret below the column. Both count from 1, the column in characters. */
export function pointAt(query: string, line: number, column: number): string {
  const characters = [...(query.split('\n')[line - 1] ?? '').replace(/\r$/, '').replaceAll('\t', ' ')];
  const start = Math.max(0, column - 1 - excerptCharacters);
  const end = column - 1 + excerptCharacters;
  const before = (start > 0 ? '...' : '') + escapeControls(characters.slice(start, column - 1).join(''));
  const rest = escapeControls(characters.slice(column - 1, end).join('')) + (end < characters.length ? '...' : '');
  return `  ${before}${rest}\n  ${' '.repeat(displayWidthOf(before))}^`;
}
