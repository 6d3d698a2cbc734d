/** The hits of one search: pages are added below, and the live tail adds above. */
import { asApiError, backOff, pause, type ApiError } from '../lib/api.js';
import { Store } from '../lib/store.js';
import type { Hit } from './hits.js';
import { Jobs, type Job, type Progress } from './progress/jobs.js';
import { loadHitsPage, progressOf, tail, type Gap, type Run } from './queries.js';

/** Browsers limit the height of an element, Firefox to 17 million pixels; and a tab has a few gigabytes. */
const rowsMax = 250_000;
const charactersMax = 256 * 1024 * 1024;
/** Long lines end one load before it has all its rows. */
const loadCharactersMax = 16 * 1024 * 1024;
const gapsMax = 100;
/** Of a tail that has not even had a keep-alive: a laptop has slept, or the node's machine is gone. */
const silenceMsMax = 90_000;

export interface ResultsState {
  readonly hits: readonly Hit[];
  /** How many the live tail has put on top. So `index - added` stays the same for a hit. */
  readonly added: number;
  /** `full`: there are older hits, for which the page has no room. */
  readonly paging: 'loading' | 'more' | 'failed' | 'end' | 'full';
  /** Whether the first load has ended, with enough hits to fill the list or with all that there are. */
  readonly hasFirstHits: boolean;
  readonly progress: Progress | undefined;
  readonly pageError: ApiError | undefined;
  readonly tailError: ApiError | undefined;
  readonly gaps: readonly Gap[];
}

const sizeOf = ({ line, line_base64: base64, labels, attributes, parsed }: Hit): number =>
  [line ?? base64 ?? '', ...Object.values({ ...labels, ...attributes, ...parsed })].reduce(
    (sum, text) => sum + text.length,
    0,
  );

export class Results {
  readonly state = new Store<ResultsState>({
    hits: [],
    added: 0,
    paging: 'more',
    hasFirstHits: false,
    progress: undefined,
    pageError: undefined,
    tailError: undefined,
    gaps: [],
  });
  readonly jobs = new Jobs();
  readonly #run: Run;
  readonly #closed = new AbortController();
  #pageToken = '';
  #tailToken: string | undefined;
  #characters = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  close(): void {
    this.#closed.abort();
  }

  /** Loads the next hits, if there are any and none are being loaded. It waits for a node that is down. */
  async more(): Promise<void> {
    const { signal } = this.#closed;
    if (this.state.value.paging !== 'more') return;
    this.#update({ paging: 'loading' });
    try {
      await this.jobs.run('Searching', signal, (job) => this.#load(job));
    } catch (thrown) {
      if (!signal.aborted && !this.#isFull) this.#update({ pageError: asApiError(thrown), paging: 'failed' });
    }
  }

  /** Shows each page at once, and goes on after those that the time budget has ended. */
  async #load(job: Job): Promise<void> {
    // A small page shows soon. Who scrolls far gets larger ones.
    let limit = Math.min(5000, Math.max(500, this.state.value.hits.length));
    const charactersBefore = this.#characters;
    for (let goesOn = true; goesOn;) {
      job.report(this.state.value.progress);
      const page = await job.send((signal) => loadHitsPage(this.#run, { limit, pageToken: this.#pageToken }, signal));
      // Meanwhile the tail has dropped the rows that this page would follow.
      if (this.#isFull) return;
      this.#pageToken = page.next_page_token;
      this.#tailToken ??= page.tail_token;
      for (const hit of page.hits) this.#characters += sizeOf(hit);
      limit -= page.hits.length;
      const hits = this.state.value.hits.concat(page.hits);
      const progress = progressOf(page);
      const paging = this.#pageToken === '' ? 'end' : this.#hasRoom(hits.length + 1) ? 'more' : 'full';
      const hasEnough = limit <= 0 || this.#characters - charactersBefore > loadCharactersMax;
      goesOn = paging === 'more' && progress !== undefined && !hasEnough;
      this.#update({ hits, progress, ...(!goesOn && { paging, hasFirstHits: true }) }, page.gaps);
    }
  }

  /** Until `signal` aborts. A later call, as after a lost connection, goes on behind the last hit. */
  async follow(signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      if (this.#tailToken === undefined && this.state.value.paging === 'failed') return;
      // A browser has six connections for a node, and each tab that follows holds one.
      if (this.#tailToken === undefined || document.hidden) {
        await pause(100, signal);
        continue;
      }
      const connection = new AbortController();
      const end = (): void => connection.abort();
      let silence = setTimeout(end, silenceMsMax);
      document.addEventListener('visibilitychange', end, { signal: connection.signal });
      signal.addEventListener('abort', end, { signal: connection.signal });
      try {
        for await (const { hits, gaps, token } of tail(this.#run.view, this.#tailToken, connection.signal)) {
          if (connection.signal.aborted) break;
          clearTimeout(silence);
          silence = setTimeout(end, silenceMsMax);
          failures = 0;
          this.#tailToken = token;
          this.#addNew(hits, gaps);
        }
      } catch (thrown) {
        if (connection.signal.aborted) continue;
        const tailError = asApiError(thrown);
        // A tail ends with its token. The next request has the renewed one, or asks the person to sign in.
        if (tailError.status === 200 && tailError.reason.startsWith('TOKEN_')) {
          await backOff(failures++, signal);
          continue;
        }
        this.#update({ tailError });
        if (!tailError.retryable) return;
        await backOff(++failures, signal);
      } finally {
        clearTimeout(silence);
        end();
      }
    }
  }

  #addNew(fresh: readonly Hit[], gaps: readonly Gap[]): void {
    const { hits: before, added, tailError } = this.state.value;
    if (fresh.length === 0 && gaps.length === 0 && tailError === undefined) return;
    for (const hit of fresh) this.#characters += sizeOf(hit);
    const byTime = fresh.toSorted((a, b) => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0));
    const hits = byTime.reverse().concat(before);
    const full = { paging: 'full', hasFirstHits: true, pageError: undefined } as const;
    const isFull = !this.#hasRoom(hits.length);
    while (!this.#hasRoom(hits.length)) this.#characters -= sizeOf(hits.pop() as Hit);
    this.#update({ hits, added: added + fresh.length, tailError: undefined, ...(isFull && full) }, gaps);
  }

  get #isFull(): boolean {
    return this.state.value.paging === 'full';
  }

  #hasRoom(rows: number): boolean {
    return rows <= rowsMax && this.#characters <= charactersMax;
  }

  #update(change: Partial<ResultsState>, gaps: readonly Gap[] = []): void {
    const { value } = this.state;
    // Every page may report the same gap, which must not crowd out later ones.
    const distinct = new Map([...value.gaps, ...gaps].map((gap) => [JSON.stringify(gap), gap]));
    this.state.set({ ...value, ...change, gaps: [...distinct.values()].slice(0, gapsMax) });
  }
}
