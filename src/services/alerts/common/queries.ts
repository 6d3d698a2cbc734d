/** The engine's interface to search. Rules with a log query need only `plan`, `listShards` and `scan` to fire. */
import type { AlertSample } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { LabelSet, TemplateData } from './ports.js';

/** A log query of an expression. At time T it covers (T - offset - range, T - offset]. */
export interface RuleLeaf {
  /** The query's text, to which further stages can be appended. */
  readonly query: string;
  readonly rangeMs: number;
  readonly offsetMs: number;
}

/** The analysis of a rule's expression, which is stored with the rule. */
export interface RulePlan {
  readonly kind: 'log' | 'metric';
  /** The topics that a selector names with `topic="..."`. */
  readonly topics: readonly string[];
  /** Whether a selector names no topic, and so reads every topic that the author may read. */
  readonly isOpen: boolean;
  /** What those selectors ask for by a regular expression or a filter, as in a grant. Releases up to 0.4.0 do not store it. */
  readonly patterns?: readonly string[] | undefined;
  /** The log queries that are searched for samples. A log query is its own only leaf. */
  readonly leaves: readonly RuleLeaf[];
  /** The labels that the query itself adds to its series, so that no record has them. */
  readonly madeLabels: readonly string[];
}

/** A plan with the extra details that warnings to the rule's author need. The details are not stored. */
export interface RuleAnalysis extends RulePlan {
  /** The selectors of the log queries, each as a complete query. */
  readonly selectors: readonly string[];
  /** Warnings that the query may not do what its author expects. */
  readonly pitfalls: readonly string[];
  /** Whether a series can appear because lines are missing. */
  readonly firesOnSilence?: boolean;
  /** Whether a label filter tests the line, which release 0.3.0 cannot parse. */
  readonly hasLineCondition?: boolean;
  /** This is set if the query has syntax that an earlier release cannot parse. */
  readonly newSyntax?: { readonly name: string; readonly level: number } | undefined;
}

/** The position before the record `seq` of the stream that had this epoch. */
export interface RulePosition {
  readonly epoch: number;
  readonly seq: number;
  /** From feature level 6, the append time of the record before it shows whether the stream has gone back. */
  readonly lastAppendMs?: number | undefined;
}

export interface ShardEnds {
  readonly ends: ReadonlyMap<string, RulePosition>;
  /** The `recoveredSeq` of each shard that was deleted and recovered. */
  readonly recovered?: ReadonlyMap<string, number>;
  /** The topics with shards that did not respond. An empty name stands for any topic. */
  readonly gaps: readonly { readonly topic: string; readonly error: Error }[];
}

/** What has happened, and will happen, to the records of a shard. */
export interface ShardState {
  readonly epoch: number;
  readonly createdMs: number;
  readonly firstSeq: number;
  /** The LSN of the last erasure, or 0. */
  readonly erasedLsn: number;
  /** The topic's number of shards, if this is the first. */
  readonly shardCount: number;
  /** 0 sets no limit, as for the bytes. */
  readonly retentionAgeMs: number;
  readonly retentionBytes: number;
}

/** The text of a sample, as a log query shows it. */
export interface SampleText {
  readonly line: string;
  readonly labels: LabelSet;
}

export interface ScannedRule {
  readonly expr: string;
  /** Matches that differ in one of these labels are counted separately, in up to `matchesMax` groups. */
  readonly by: readonly string[];
  readonly matchesMax: number;
  /** The further labels to return in `RuleMatches.labels`. */
  readonly wanted: readonly string[];
}

export interface RuleScanRequest {
  readonly stream: string;
  readonly from: RulePosition;
  /** The scan stops here at the latest. */
  readonly end: RulePosition;
  readonly rules: readonly ScannedRule[];
}

export interface TimeSpan {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Records that passed a log query. The span has their event times. */
export interface RuleMatches extends TimeSpan {
  /** The labels of the first record. They are undefined for the records whose group would exceed `matchesMax`. */
  readonly labels: LabelSet | undefined;
  readonly count: number;
  readonly samples: readonly AlertSample[];
}

export interface RuleScan {
  /** The position after the records that were scanned, or that are deleted. */
  readonly position: RulePosition;
  /** The number of records that retention deleted before they were read. */
  readonly missed: number;
  /** There is one result for each rule of the request, or none if no record was scanned. */
  readonly results: readonly (readonly RuleMatches[] | { readonly problem: string })[];
}

/** The identity on whose behalf a query runs. */
export interface QueryCaller {
  readonly signal: AbortSignal;
  /** The caller's token. The default is the node's own pass. */
  readonly authorization?: string | undefined;
  /** See `RequestContext.onRead`. */
  readonly onRead?: ((stream: string) => void) | undefined;
  readonly mayRead: (topic: string) => boolean;
}

export interface ReplayRequest extends TimeSpan {
  /** A metric query, which is evaluated at `fromMs`, a step later ... up to `toMs`. */
  readonly expr: string;
  readonly stepMs: number;
  readonly forMs: number;
  readonly keepFiringForMs: number;
  /** A step with more series is counted in `stepsOverLimit`. */
  readonly limit: number;
}

/** A period in which a series would have fired. */
export interface Firing extends TemplateData {
  readonly activeMs: number;
  readonly firedMs: number;
  /** The last step with the series. */
  readonly lastMs: number;
  readonly resolvedMs: number | undefined;
  /** The sum of the series' values. */
  readonly sum: number;
}

export interface RuleReplay {
  /** The firings, oldest first. Beyond `alertLimits.alertsPerRule`, those that still fire and then the newest are kept. */
  readonly firings: readonly Firing[];
  readonly total: number;
  readonly stepsOverLimit: number;
  /** See `RuleResult`. */
  readonly topics?: readonly string[];
  readonly skipped?: string | undefined;
}

export interface RuleResult {
  readonly series: readonly TemplateData[];
  /** The topics that were searched. */
  readonly topics: readonly string[];
  /** If a stage failed on some records, they are left out, and this describes the failure. */
  readonly skipped?: string | undefined;
}

/** A query fails unless all of its shards respond. */
export interface AlertQueries {
  plan(exprs: readonly string[], signal: AbortSignal): Promise<(RuleAnalysis | { readonly problem: string })[]>;
  /** Returns, for each log query, those of `topics` that it may match. */
  narrow(exprs: readonly string[], topics: readonly string[], signal: AbortSignal): Promise<string[][]>;
  /**
   * Returns the ends of the shards, which cover all records that were acknowledged before the call.
   * @param topics undefined means all topics
   */
  listShards(topics: readonly string[] | undefined, signal: AbortSignal): Promise<ShardEnds>;
  /** Runs log queries on one page of a shard, which is read once for all of them. */
  scan(request: RuleScanRequest, signal: AbortSignal): Promise<RuleScan>;
  /**
   * Returns undefined if the record is gone.
   * @param query has the labels to return before the source's
   */
  read(
    query: Pick<ScannedRule, 'expr' | 'wanted'>,
    sample: Omit<AlertSample, 'line'>,
    signal: AbortSignal,
  ): Promise<SampleText | undefined>;
  /** Returns undefined if there is no such shard. The result covers all that was acknowledged before the call. */
  shardState(stream: string, signal: AbortSignal): Promise<ShardState | undefined>;
  /** Returns the append time of the shard's oldest record, if it has one. */
  oldestMs(stream: string, signal: AbortSignal): Promise<number | undefined>;
  /** A result with more than `seriesMax` series may be incomplete. */
  evaluate(
    request: { readonly expr: string; readonly atMs: number; readonly seriesMax: number },
    queryCaller: QueryCaller,
  ): Promise<RuleResult>;
  replay(request: ReplayRequest, queryCaller: QueryCaller): Promise<RuleReplay>;
  /** Returns the newest few hits of a log query, oldest first. */
  samples(query: string, span: TimeSpan, queryCaller: QueryCaller): Promise<AlertSample[]>;
}
