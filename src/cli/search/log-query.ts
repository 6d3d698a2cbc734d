/** Prints the hits of a log query, and with `--follow` those that come later. */
import { isLogboomError } from '../../lib/base/errors.js';
import type { Hit, HitPage, QueryTailPage } from '../../client/index.js';
import { interruptionNotes } from '../common/context.js';
import { formatCount } from '../common/format.js';
import type { ContextGroups } from './context-groups.js';
import { MatchHistogram } from './histogram.js';
import { HitPrinter, jsonLine, timeMsOf, type HitStyle } from './hit-output.js';
import type { QueryCommandRun } from './query-run.js';

export interface PrintedLogQuery {
  readonly query: string;
  readonly topics?: readonly string[] | undefined;
  readonly style: HitStyle;
  readonly groups?: ContextGroups | undefined;
  /** Whether to leave out the closing remarks when standard error is not a terminal. */
  readonly isTerse?: boolean;
}

/** How often lines after a followed hit are asked for. */
const contextPollMs = 1000;
/** The order of overlapping groups of context depends on where pages end, so scripts get pages that are as long as possible. */
const longBudgetMs = 60_000;

/** @returns the number of hits */
export async function printLogQuery(run: QueryCommandRun, query: PrintedLogQuery): Promise<number> {
  const printing = new Printing(run, query);
  const { follow, tailToken, reverse } = run.options;
  run.begin(query.query, { isBackward: reverse === true });
  try {
    if (tailToken === undefined) await printing.history();
    if (tailToken === undefined) run.explain();
    if (follow) await printing.tail();
  } catch (error) {
    // An interrupt is the ordinary end of following.
    if (!follow || !run.context.signal.aborted) {
      const isTokenRefused = isLogboomError(error) && error.reason === 'PAGE_TOKEN_INVALID';
      const isInterrupted = run.context.io.interrupted.aborted;
      if (isInterrupted) printing.printHistogram();
      if (isInterrupted || (follow && !isTokenRefused)) printing.printResumeHint();
      throw error;
    }
  }
  await printing.finish();
  return printing.count;
}

class Printing {
  count = 0;
  readonly #run: QueryCommandRun;
  readonly #query: PrintedLogQuery;
  readonly #printer: HitPrinter;
  readonly #histogram: MatchHistogram | undefined;
  /** The position after the printed hits. It is a page token while history remains, and then a tail token. */
  #pageToken: string | undefined;
  #tailToken: string | undefined;

  constructor(run: QueryCommandRun, query: PrintedLogQuery) {
    const { context, options } = run;
    const { stdout, stderr } = context.io;
    this.#run = run;
    this.#query = query;
    this.#printer = new HitPrinter(context, query.style);
    const isWatched = stdout.isTTY === true && stderr.isTTY === true && !options.follow;
    this.#histogram = isWatched ? new MatchHistogram(stderr.columns || 80) : undefined;
    this.#pageToken = options.pageToken;
    this.#tailToken = options.tailToken;
  }

  get #left(): number {
    return (this.#run.options.limit ?? Number.POSITIVE_INFINITY) - this.count;
  }

  async history(): Promise<void> {
    const run = this.#run;
    const { query, topics, groups } = this.#query;
    const { reverse, limit, pageToken } = run.options;
    const budgetMs = groups && run.context.io.stdout.isTTY !== true ? run.budgetMs(longBudgetMs) : run.budgetMs();
    const pages = run.client.search.pages(query, { ...run.request, topics, reverse, limit, pageToken, budgetMs });
    try {
      for (;;) {
        const page = await run.awaited(this.#nextToPrint(pages));
        if (page === undefined) return;
        const { hits, nextPageToken, tailToken } = page;
        await this.#print(hits, nextPageToken === undefined && !run.options.follow);
        this.#pageToken = nextPageToken;
        this.#tailToken = tailToken;
        if (nextPageToken === undefined) return;
        run.context.signal.throwIfAborted();
      }
    } finally {
      await pages.return?.();
    }
  }

  /** Passes over pages without hits, so that the progress bar stays. */
  async #nextToPrint(pages: AsyncIterator<HitPage>): Promise<HitPage | undefined> {
    for (;;) {
      const next = await pages.next();
      if (next.done) return undefined;
      const { hits, stats, searched, nextPageToken } = next.value;
      this.#run.count(stats, searched);
      if (hits.length > 0 || nextPageToken === undefined) return next.value;
      this.#pageToken = nextPageToken;
    }
  }

  async tail(): Promise<void> {
    if (this.#left === 0) return;
    const { client, context, request } = this.#run;
    const { query, topics, groups } = this.#query;
    const pages = client.search.tailPages(query, {
      topics,
      tailToken: this.#tailToken,
      signal: context.signal,
      onGap: request.onGap,
      ...interruptionNotes(context),
    });
    // Closing the client ends the call.
    while (this.#left > 0) {
      const next = pages.next();
      while (groups?.isWaiting && !(await settlesWithin(next, contextPollMs))) await this.#print([], false);
      const { hits, tailToken } = (await next).value as QueryTailPage;
      const isWhole = hits.length <= this.#left;
      await this.#print(hits.slice(0, this.#left), false);
      this.#tailToken = isWhole ? tailToken : undefined;
    }
  }

  async finish(): Promise<void> {
    const run = this.#run;
    const { context, options } = run;
    if (context.output.closed.aborted) return;
    if (context.format === 'json') {
      const isCut = this.#pageToken !== undefined || this.#left === 0;
      const end = options.follow && this.#left > 0 ? 'stopped' : isCut ? 'limit' : 'all';
      const tokens = { nextPageToken: this.#pageToken, tailToken: this.#tailToken };
      return context.output.write(jsonLine(context, { hits: this.count, end, ...tokens, ...run.summary() }));
    }
    this.printHistogram();
    if (this.#query.isTerse && !options.follow && context.io.stderr.isTTY !== true) return;
    if (this.count === 0 && !options.follow) {
      const nothing = ': the query selects no readable topic that has records; see `logboom topic list`';
      run.remark(`no matches${run.searchedNothing ? nothing : run.timeFlags && ` with${run.timeFlags}`}`);
    }
    this.printResumeHint();
  }

  printHistogram(): void {
    if (this.#histogram === undefined || this.count === 0) return;
    const run = this.#run;
    const { context } = run;
    const [bars, ...span] = this.#histogram.lines();
    if (bars !== undefined && context.format === 'text') context.note(bars);
    run.remark([`${formatCount(this.count)} ${this.count === 1 ? 'match' : 'matches'}`, ...span].join(', '));
  }

  printResumeHint(): void {
    const run = this.#run;
    const { reverse, follow } = run.options;
    const { format, messagePalette } = run.context;
    // Raw output gets the note too, because it has no other place for a token.
    const tell = (text: string): void => (format === 'json' ? undefined : run.context.note(messagePalette.dim(text)));
    // The times are absolute, because a relative one such as `10m` would mean another instant later.
    if (this.#pageToken !== undefined)
      tell(`more with --page-token ${this.#pageToken}${run.timeFlags}${reverse ? ' --reverse' : ''}`);
    else if (follow && this.#tailToken !== undefined) tell(`to continue: --tail-token ${this.#tailToken}`);
    else if (follow && this.count > 0)
      tell('no tail token for this exact position: --limit was reached in the middle of a response');
  }

  /** @param areLast no hit comes after these */
  async #print(hits: readonly Hit[], areLast: boolean): Promise<void> {
    const { groups } = this.#query;
    this.count += hits.length;
    for (const hit of hits) this.#histogram?.add(timeMsOf(hit));
    if (!groups) return this.#printer.print(hits.map((hit) => ({ hit })));
    for await (const lines of groups.linesOf(hits, areLast || this.#left === 0)) await this.#printer.print(lines);
  }
}

function settlesWithin(promise: Promise<unknown>, waitMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), waitMs);
    const settled = (): void => {
      clearTimeout(timer);
      resolve(true);
    };
    promise.then(settled, settled);
  });
}
