/** Implements CompileSearch and ExplainEmptySearch. The query pool does all parsing. */
import { FairShare } from '../../../lib/async/fair-queue.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type { Init } from '../../../lib/proto/codec.js';
import {
  QueryRequest,
  type ExplainEmptySearchRequest,
  type ExplainEmptySearchResponse,
} from '../../../lib/proto/generated/logboom/v1/query.js';
import { Direction } from '../../../lib/proto/generated/logboom/v1/streams.js';
import type { CallContext, ServiceMethods } from '../../../server/api/index.js';
import { lowestNodeLevel, type QueryParts } from '../common/parts.js';
import type { EncodedHit } from '../common/records.js';
import type { QueryRuns } from '../fan-out/fan-out.js';
import { logPage } from '../fan-out/log-page.js';
import { parseInWorker } from '../fan-out/plan.js';
import { invalidField, nanosPerMs } from '../fan-out/requests.js';
import { withTimeLimit } from '../fan-out/time-limit.js';
import type * as tasks from './tasks.js';
import { excerpt } from './terms.js';

const compileTask: TaskName<typeof tasks.compileTask> = { name: 'compile-search' };
const stepsTask: TaskName<typeof tasks.stepsTask> = { name: 'search-steps' };
const adviceTask: TaskName<typeof tasks.adviceTask> = { name: 'search-advice' };

/** Nobody has asked for these searches, so they are short. The one outside the time range may reach all history. */
const budgetsMs = { cause: 10_000, otherTimes: 3000, advice: 3000 };
const sampleHits = 100;
const filtersMax = 100;

type Explanation = Init<ExplainEmptySearchResponse>;
type Period = Pick<QueryRequest, 'startUnixNanos' | 'endUnixNanos'>;

const unknown: Explanation = { cause: 'unknown', message: 'No records match.' };

export function languageMethods(
  parts: QueryParts,
  runs: QueryRuns,
): Pick<ServiceMethods<'QueryService'>, 'compileSearch' | 'explainEmptySearch'> {
  return {
    compileSearch: (request, { signal }) =>
      parts.workers.run(compileTask, { ...request, nodeLevel: lowestNodeLevel(parts) }, [], signal, new FairShare()),
    explainEmptySearch: (request, context) => new EmptySearch(parts, runs, request, context).explain(),
  };
}

class EmptySearch {
  readonly #parts: QueryParts;
  readonly #runs: QueryRuns;
  readonly #request: ExplainEmptySearchRequest;
  /** Within `#within`, the context's signal also aborts at the end of the budget. */
  #context: CallContext;
  #period: Period;

  constructor(parts: QueryParts, runs: QueryRuns, request: ExplainEmptySearchRequest, context: CallContext) {
    this.#parts = parts;
    this.#runs = runs;
    this.#request = request;
    this.#context = context;
    this.#period = { startUnixNanos: request.startUnixNanos, endUnixNanos: request.endUnixNanos };
  }

  async explain(): Promise<Explanation> {
    const { search, filters } = this.#request;
    if (filters.length > filtersMax) throw invalidField('filters', `has more than ${filtersMax} items`);
    const input = { search, nodeLevel: lowestNodeLevel(this.#parts) };
    const plan = await this.#parts.workers.run(stepsTask, input, [], this.#context.signal);
    if (plan === undefined) return unknown;
    const { query, steps } = plan;
    const queries = [
      '{}',
      ...steps.map((step) => step.query),
      ...filters.map((_, at) => this.#filtered(query, at + 1)),
    ];
    // The last query is the caller's own, whose scan may have taken minutes.
    const unknowns = this.#request.knownEmpty ? queries.slice(0, -1) : queries;
    const firstEmpty = (): Promise<number | undefined> => this.#within('cause', () => this.#firstEmpty(unknowns));
    let emptyAt = await firstEmpty();
    if (emptyAt === undefined || emptyAt === queries.length) return unknown;

    const outside = await this.#within('otherTimes', () => this.#outside(this.#filtered(query)));
    if (outside) return outside;
    if (emptyAt === 0 && outside === false) {
      // The range has no records, but a wider one would not help.
      this.#period = {};
      emptyAt = await firstEmpty();
      if (emptyAt === 0) return { cause: 'no_records', message: 'There are no records to search.' };
    }
    if (!emptyAt) return { cause: 'time_range', message: 'This time range has no records.' };
    const doubt = outside === undefined ? ' That holds for this time range; other times may have matches.' : '';
    const step = steps[emptyAt - 1];
    if (step !== undefined) return this.#blame(step, emptyAt - 1, doubt);
    const filterIndex = emptyAt - 1 - steps.length;
    const term = filters[filterIndex]?.replace(/^\s*(?:\|\s*(?:json|logfmt|drop \w+)\s*(?=\|))*\|\s/, '').trim();
    if (term === undefined) return unknown;
    return {
      cause: 'filter',
      term,
      filterIndex,
      message: `The filter ${excerpt(term)} removed the last hits.${doubt}`,
    };
  }

  /** Each query finds a subset of what the one before it finds, so a binary search applies. */
  async #firstEmpty(queries: readonly string[]): Promise<number> {
    let low = 0;
    for (let high = queries.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((await this.#hits(queries[middle] as string, this.#period)).length > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns false if the query has no hit before or after the time range. */
  async #outside(query: string): Promise<Explanation | false> {
    const { startUnixNanos: start, endUnixNanos: end } = this.#request;
    const [before] = start === undefined ? [] : await this.#hits(query, { endUnixNanos: start });
    const later = { startUnixNanos: end, direction: Direction.DIRECTION_FORWARD };
    const [hit] = before !== undefined || end === undefined ? [before] : await this.#hits(query, later);
    if (hit === undefined) return false;
    const nearestTime = new Date(Number(hit.timeNanos / nanosPerMs)).toISOString();
    const which = hit === before ? 'last match before' : 'first match after';
    const message = `Nothing matches in this time range. The ${which} it has the time ${nearestTime}.`;
    return { cause: 'time_range', nearestTime, message };
  }

  async #blame({ start, end, sampleQueries }: tasks.Step, step: number, doubt: string): Promise<Explanation> {
    const { search } = this.#request;
    const term = search.slice(start, end);
    let message =
      step === 0
        ? `No record matches ${excerpt(term)}.`
        : `Records match the earlier terms, but none of them matches ${excerpt(term)}.`;
    // Other search languages count with a pipe, but here it is text, because pasted lines have it.
    if (step > 0 && term === '|') message += ' A search has no pipes: to count or group, use LogQL or SQL.';
    const suggestion = await this.#within('advice', async () => {
      const limit = Math.min(sampleHits, this.#parts.configuration.query.hits);
      let hits: readonly EncodedHit[] = [];
      for (const query of sampleQueries)
        if (hits.length === 0) hits = await this.#hits(query, { ...this.#period, limit });
      // A view is copied, because it would send its whole buffer to the worker.
      const job = {
        search,
        nodeLevel: lowestNodeLevel(this.#parts),
        step,
        sample: hits.map(({ bytes }) => new Uint8Array(bytes)),
      };
      const { remark, guesses } = await this.#parts.workers.run(adviceTask, job, [], this.#context.signal);
      if (remark !== '') message += ` ${remark}`;
      for (const guess of guesses)
        if ((await this.#hits(this.#filtered(guess.query), this.#period)).length > 0) return guess.search;
      return undefined;
    });
    return { cause: 'term', message: message + doubt, term, termStart: start, termEnd: end, suggestion };
  }

  /** The query may end in a comment, so each filter gets a line. */
  #filtered(query: string, count?: number): string {
    return [query, ...this.#request.filters.slice(0, count)].join('\n');
  }

  #hits(query: string, fields: Partial<QueryRequest>): Promise<readonly EncodedHit[]> {
    const { topics, allowPartial } = this.#request;
    const direction = Direction.DIRECTION_BACKWARD;
    const request = { ...QueryRequest.create(), query, topics, allowPartial, limit: 1, direction, ...fields };
    return this.#runs.run(request, this.#context, async (run) => {
      const log = await parseInWorker(run.permit, query, run.context.signal);
      if (log.type !== 'log') throw invalidField('filters', 'must be stages of a log query');
      return (await run.attempt(() => logPage(this.#parts, run, request, log))).hits ?? [];
    });
  }

  /** Returns undefined if the budget runs out. */
  async #within<Result>(budget: keyof typeof budgetsMs, work: () => Promise<Result>): Promise<Result | undefined> {
    const outer = this.#context;
    const exceeded = new LogboomError('DEADLINE_EXCEEDED', 'the explanation of an empty result took too long');
    const limited = (context: CallContext): Promise<Result> => {
      this.#context = context;
      return work();
    };
    try {
      return await withTimeLimit(this.#parts, outer, limited, {
        timeoutMs: budgetsMs[budget],
        exceeded: () => exceeded,
      });
    } catch (error) {
      // The cause is known by the time of the other searches, so their failure, as of a repository, only costs a hint.
      if (error === exceeded || (budget !== 'cause' && isLogboomError(error) && !outer.signal.aborted))
        return undefined;
      throw error;
    } finally {
      this.#context = outer;
    }
  }
}
