/**
 * Lets a tool answer in time with what it has, and go on in a later call. The pages so far stay in this process, because an
 * assistant would have to copy long tokens and add up counts.
 */
import type { Gap, Hit, HitOptions, HitPage, MetricOptions, Search, Searched, Series } from '../../client/index.js';
import { addSeries } from '../../client/search/series-sum.js';
import { searchedText } from '../search/query-run.js';

const pageBudgetMs = 500;
const keptMax = 8;

interface Progress {
  hits: readonly Hit[];
  series: readonly Series[];
  readonly gaps: Map<string, Gap>;
  pageToken: string | undefined;
  isDone: boolean;
}

export class LongSearch {
  /** An age such as `7d` counts from the first call. */
  readonly nowMs = Date.now();
  /** Says how far the current call has got, if its time has run out. */
  unfinished: string | undefined;
  readonly #search: Search;
  readonly #queries = new Map<string, Progress>();
  #untilMs = 0;
  #searched: Searched | undefined;

  constructor(search: Search) {
    this.#search = search;
  }

  beginCall(timeMs: number): void {
    this.#untilMs = performance.now() + timeMs;
    this.unfinished = undefined;
    this.#searched = undefined;
  }

  async hits(query: string, options: HitOptions & { readonly limit: number }): Promise<readonly Hit[]> {
    const progress = this.#progressOf(query, options);
    if (progress.isDone) return progress.hits;
    const limit = options.limit - progress.hits.length;
    for await (const page of this.#search.pages(query, { ...options, ...this.#paging(progress), limit })) {
      progress.hits = [...progress.hits, ...page.hits];
      const nextPageToken = progress.hits.length < options.limit ? page.nextPageToken : undefined;
      if (!this.#goesOn(progress, { ...page, nextPageToken }, options.reverse === true)) break;
    }
    return progress.hits;
  }

  async series(query: string, options: MetricOptions): Promise<readonly Series[]> {
    const progress = this.#progressOf(query, options);
    const earlier = progress.series;
    if (progress.isDone) return earlier;
    for await (const page of this.#search.metricPages(query, { ...options, ...this.#paging(progress) })) {
      progress.series = addSeries(earlier, page.series);
      if (!this.#goesOn(progress, page, true)) break;
    }
    return progress.series;
  }

  /** The gaps of earlier calls are reported again, because their records are missing from this answer too. */
  #progressOf(query: string, { endNanos, onGap }: MetricOptions): Progress {
    const key = `${endNanos} ${query}`;
    const progress: Progress = this.#queries.get(key) ?? {
      hits: [],
      series: [],
      gaps: new Map(),
      pageToken: undefined,
      isDone: false,
    };
    this.#queries.set(key, progress);
    for (const gap of progress.gaps.values()) onGap?.(gap);
    return progress;
  }

  #paging({ pageToken }: Progress): Pick<HitOptions, 'pageToken' | 'budgetMs'> {
    return { pageToken, budgetMs: Math.min(pageBudgetMs, this.#untilMs - performance.now()) };
  }

  #goesOn(
    progress: Progress,
    page: Pick<HitPage, 'nextPageToken' | 'searched' | 'gaps'>,
    isBackward: boolean,
  ): boolean {
    progress.pageToken = page.nextPageToken;
    progress.isDone = page.nextPageToken === undefined;
    for (const gap of page.gaps) progress.gaps.set(JSON.stringify(gap), gap);
    if (progress.isDone || page.searched === undefined || performance.now() < this.#untilMs) return true;
    // A count may have two queries. The first has the newest records, and so decides how far back it is complete.
    const first = this.#searched ?? page.searched;
    this.#searched = { ...first, share: Math.min(first.share, page.searched.share) };
    this.unfinished = searchedText(this.#searched, isBackward);
    return false;
  }
}

/** Keeps the latest unfinished searches by their tool and arguments. */
export class UnfinishedSearches {
  readonly #searches = new Map<string, LongSearch>();

  /** The search is removed, so that two calls never continue it at once. */
  take(key: string): LongSearch | undefined {
    const search = this.#searches.get(key);
    this.#searches.delete(key);
    return search;
  }

  keep(key: string, search: LongSearch): void {
    this.#searches.set(key, search);
    for (const oldest of [...this.#searches.keys()].slice(0, -keptMax)) this.#searches.delete(oldest);
  }
}
