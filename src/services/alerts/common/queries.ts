/** What the engine needs of search. Rules with a log query need only `plan`, `listShards` and `scan` to fire. */
import type { AlertSample } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { LabelSet, TemplateData } from './ports.js';

/** A log query of an expression. At time T it covers (T - offset - range, T - offset]. */
export interface Leaf {
  /** Stages can be appended to it. */
  readonly query: string;
  readonly rangeMs: number;
  readonly offsetMs: number;
}

/** What the engine knows of an expression. It is stored with the rule. */
export interface RulePlan {
  readonly kind: 'log' | 'metric';
  /** Those that a selector names with `topic="..."`. */
  readonly topics: readonly string[];
  /** A selector names no topic, and so reads any that the author may read. */
  readonly isOpen: boolean;
  /** Where samples are looked for. A log query has itself. */
  readonly leaves: readonly Leaf[];
  /** Labels of the series that no record has. */
  readonly madeLabels: readonly string[];
}

/** A plan, with what only the rule's author needs. */
export interface Reading extends RulePlan {
  /** Of its log queries, as queries of their own. */
  readonly selectors: readonly string[];
  /** Why it may not do what it seems to. */
  readonly pitfall: string | undefined;
}

/** Before the record `seq` of the stream that had this epoch. */
export interface Position {
  readonly epoch: number;
  readonly seq: number;
}

export interface ShardEnds {
  readonly ends: ReadonlyMap<string, Position>;
  /** Topics with shards that did not answer. An empty name stands for any topic. */
  readonly gaps: readonly { readonly topic: string; readonly error: Error }[];
}

export interface ScannedRule {
  readonly expr: string;
  /** Matches that differ in one of these labels are counted apart, in up to `matchesMax` groups. */
  readonly by: readonly string[];
  readonly matchesMax: number;
  /** `Matches.labels` has these too. */
  readonly wanted: readonly string[];
}

export interface ScanRequest {
  readonly stream: string;
  readonly from: Position;
  /** The scan stops here at the latest. */
  readonly end: Position;
  readonly rules: readonly ScannedRule[];
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Records that passed a log query. The span has their event times. */
export interface Matches extends Span {
  /** Of the first of them. Undefined for those beyond `matchesMax`. */
  readonly labels: LabelSet | undefined;
  readonly count: number;
  readonly samples: readonly AlertSample[];
}

export interface Scan {
  /** Behind the records that were looked at, or that are gone. */
  readonly position: Position;
  /** Records that retention deleted before they were read. */
  readonly missed: number;
  /** For each rule of the request. */
  readonly results: readonly (readonly Matches[] | { readonly problem: string })[];
}

/** On whose behalf a query runs. */
export interface Reader {
  readonly signal: AbortSignal;
  /** A caller's. By default the node's own pass. */
  readonly authorization?: string | undefined;
  readonly mayRead: (topic: string) => boolean;
}

export interface ReplayRequest extends Span {
  /** A metric query, which is evaluated at `fromMs`, a step later ... up to `toMs`. */
  readonly expr: string;
  readonly stepMs: number;
  readonly forMs: number;
  readonly keepFiringForMs: number;
  /** A step with more series is counted in `stepsOverLimit`. */
  readonly limit: number;
}

/** A time in which a series would have fired. */
export interface Firing extends TemplateData {
  readonly activeMs: number;
  readonly firedMs: number;
  /** The last step with the series. */
  readonly lastMs: number;
  readonly resolvedMs: number | undefined;
  /** Of its values. */
  readonly sum: number;
}

export interface Replay {
  /** Oldest first; at most `alertLimits.alertsPerRule`, with those that still fire and the newest. */
  readonly firings: readonly Firing[];
  readonly total: number;
  readonly stepsOverLimit: number;
}

export interface FoundSample extends AlertSample {
  readonly labels: LabelSet;
}

/** A query fails unless all of its shards answer. */
export interface AlertQueries {
  plan(exprs: readonly string[], signal: AbortSignal): Promise<(Reading | { readonly problem: string })[]>;
  /** For each log query, those of `topics` that it may match. */
  narrow(exprs: readonly string[], topics: readonly string[], signal: AbortSignal): Promise<string[][]>;
  /** With all records that were acknowledged before the call. @param topics undefined for all */
  listShards(topics: readonly string[] | undefined, signal: AbortSignal): Promise<ShardEnds>;
  /** Runs log queries on one page of a shard, which is read once for all of them. */
  scan(request: ScanRequest, signal: AbortSignal): Promise<Scan>;
  /** The text of a sample, as the log query shows it; empty if the record is gone. */
  line(query: string, sample: Omit<AlertSample, 'line'>, signal: AbortSignal): Promise<string>;
  /** The LSN of the stream's last erasure, or 0. It covers all that were acknowledged before the call. */
  erasedLsn(stream: string, signal: AbortSignal): Promise<number>;
  /** `topics` are those that were searched. With more than `seriesMax` series, not all are answered. */
  evaluate(
    request: { readonly expr: string; readonly atMs: number; readonly seriesMax: number },
    reader: Reader,
  ): Promise<{ readonly series: readonly TemplateData[]; readonly topics: readonly string[] }>;
  replay(request: ReplayRequest, reader: Reader): Promise<Replay>;
  /** The newest few hits of a log query, oldest first. */
  samples(query: string, span: Span, reader: Reader): Promise<FoundSample[]>;
}
