/** The results of searches. */
import { inspect, type InspectOptions } from 'node:util';
import type * as wire from '../../lib/proto/generated/logboom/v1/query.js';
import type { Attribute } from '../../lib/proto/generated/logboom/v1/streams.js';
import { ClientError, errorOfReason } from '../common/errors.js';
import { printedValue, type PrintedValue } from '../wire/printing.js';

/** The keys are LogQL's names, so `service.name` is `service_name`. */
type Fields = Readonly<Record<string, string>>;

export const fieldsOf = (attributes: readonly Attribute[]): Fields =>
  Object.fromEntries(attributes.map(({ key, value }) => [key, value]));

/** A record that a query found. `line` may share memory with its page, so copy it to keep it for long. */
export class Hit {
  readonly topic: string;
  readonly shard: number;
  readonly seq: number;
  /** The record's own timestamp, or without one its append time; since the Unix epoch. */
  readonly timeNanos: bigint;
  /** The record's value, or what `line_format` made of it. */
  readonly line: Buffer;
  /** The labels of the source, with `topic`. */
  readonly labels: Fields;
  /** The record's own attributes, with `detected_level`. */
  readonly attributes: Fields;
  /** The fields that stages of the query added. */
  readonly parsed: Fields;

  constructor(message: wire.Hit) {
    this.topic = message.topic;
    this.shard = message.shard;
    this.seq = message.seq;
    this.timeNanos = BigInt(message.timeUnixNanos);
    this.line = message.line;
    this.labels = fieldsOf(message.labels);
    this.attributes = fieldsOf(message.attributes);
    this.parsed = fieldsOf(message.parsed);
  }

  /** The line as UTF-8. */
  get text(): string {
    return this.line.toString('utf8');
  }

  toJSON(): HitJson {
    const { topic, shard, seq, timeNanos, line, labels, attributes, parsed } = this;
    return { topic, shard, seq, timeNanos: String(timeNanos), ...printedValue(line), labels, attributes, parsed };
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return `Hit ${inspect(this.toJSON(), options)}`;
  }
}

/** A hit as `JSON.stringify` writes it. The time is in decimal digits, because a JSON number would round it. */
export type HitJson = PrintedValue &
  Pick<Hit, 'topic' | 'shard' | 'seq' | 'labels' | 'attributes' | 'parsed'> & { readonly timeNanos: string };

export const hitsOf = (messages: readonly wire.Hit[]): Hit[] => messages.map((message) => new Hit(message));

/** A range of records that is missing from a result. */
export type Gap = wire.Gap;

/** The work of a query; of a paged one, that of one page. */
export type QueryStats = wire.QueryStats;

/** `query` is the LogQL of a search. */
export type CompiledSearch = wire.CompileSearchResponse;

/** `message` says why a search has no hits, and `suggestion` may be a similar search that has some. */
export type EmptySearchCause = wire.ExplainEmptySearchResponse;

interface Answer {
  readonly stats: QueryStats;
  /** The result is complete if there are no gaps. */
  readonly gaps: readonly Gap[];
}

/** How far the pages of a query with a time budget have got together. */
export interface Searched {
  /** An estimate from 0 to 1, which is 1 on the last page only. */
  readonly share: number;
  /**
   * The result is complete before this time, or in reverse and for a count after it. The time is undefined on the last page,
   * and while no part of the range is complete.
   */
  readonly timeNanos: bigint | undefined;
}

/** Returns no field at all for a whole page. */
export function searchedFieldOf({ searched }: wire.QueryResponse): { readonly searched?: Searched } {
  if (searched === undefined) return {};
  const { share, timeUnixNanos } = searched;
  return { searched: { share, timeNanos: timeUnixNanos === undefined ? undefined : BigInt(timeUnixNanos) } };
}

export interface HitPage extends Answer {
  /** A page has this if the server has applied `budgetMs`. */
  readonly searched?: Searched;
  readonly hits: readonly Hit[];
  /** The token is undefined on the last page. */
  readonly nextPageToken: string | undefined;
  /** A tail continues from this token with exactly the records that the query did not see. */
  readonly tailToken: string;
}

export interface QueryTailPage {
  readonly hits: readonly Hit[];
  /** The token that continues after this page. */
  readonly tailToken: string;
  readonly gaps: readonly Gap[];
}

export interface Series {
  readonly labels: Fields;
  /** The time of each value, in ascending order. A step without a value is left out. */
  readonly timesMs: readonly number[];
  readonly values: readonly number[];
}

export interface MetricResult extends Answer {
  /** A matrix has a value for each step, a vector one for each series, a scalar one in all. */
  readonly type: 'matrix' | 'vector' | 'scalar';
  readonly series: readonly Series[];
}

/** The series and the gaps are those of all pages so far, and the statistics those of the latest. */
export interface MetricPage extends MetricResult, Pick<HitPage, 'searched' | 'nextPageToken'> {}

export interface Source {
  readonly labels: Fields;
  readonly records: number;
  /** The size of the records' values. */
  readonly bytes: number;
}

export interface SourceList extends Answer {
  readonly sources: readonly Source[];
  /** Whether there are more sources than the limit. */
  readonly truncated: boolean;
}

export interface LabelList extends Answer {
  /** The items are in ascending order. */
  readonly items: readonly string[];
  /** Whether there are more items than the limit. */
  readonly truncated: boolean;
}

/** Lines that differ only in their values. In a comparison it has `change`, `countBefore`, `expected` and `labels`. */
export type Pattern = wire.Pattern;

export interface PatternList extends Answer {
  /** The most frequent pattern comes first, or in a comparison the likeliest cause. */
  readonly patterns: readonly Pattern[];
  /** The records that `each` requests, sorted by topic, shard and seq. */
  readonly records: readonly wire.PatternRecord[];
  readonly summary: wire.PatternSummary;
}

export interface SourceContext {
  readonly seq: number;
  /** The records in order of seq, including the requested one. The list is empty if that record is erased. */
  readonly hits: readonly Hit[];
  /** Whether the server stopped looking for neighbours at `query.contextBytes`: the source may have more. */
  readonly truncated: boolean;
}

export interface GapOptions {
  /**
   * Called for records that are missing from the result. Without it, and without `allowPartial`, the first gap is
   * thrown.
   */
  readonly onGap?: ((gap: Gap) => void) | undefined;
}

/** @throws LogboomError with the reason of the first gap, unless the caller expects gaps */
export function reportGaps(gaps: readonly Gap[], options: GapOptions & { allowPartial?: boolean | undefined }): void {
  for (const gap of gaps) {
    if (options.onGap) options.onGap(gap);
    else if (options.allowPartial !== true) throw errorOfGap(gap);
  }
}

function errorOfGap({ topic, shard, reason, message, fromSeq, toSeq }: Gap): Error {
  const text = `the answer lacks records of topic ${topic}, shard ${shard}: ${message}`;
  const positions = toSeq > fromSeq ? { from_seq: String(fromSeq), to_seq: String(toSeq) } : {};
  const facts = { topic, shard: String(shard), ...positions };
  return errorOfReason(reason, text, facts, undefined) ?? new ClientError('REFUSED', `${text} (${reason})`);
}
