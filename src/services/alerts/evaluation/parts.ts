/** The dependencies and helpers that the components of the engine share. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { RecordIds } from '../../../server/api/index.js';
import type { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { fourthFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { hasTemplates } from '../common/labels.js';
import type { LabelSet, Receiver, RuleLanguage, SampleDestination, TemplateData } from '../common/ports.js';
import type { AlertQueries, RulePosition } from '../common/queries.js';
import { AlertDraft } from '../state/draft.js';
import type { AlertTable, StateChange } from '../state/entries.js';
import type { SampleRecord } from '../state/recordings.js';
import { reaches, type Rule } from '../state/rule.js';
import type { AlertMetrics } from './metrics.js';

/** Consecutive records from the position on. One that is erased is undefined. */
export interface SamplePage extends RulePosition {
  readonly records: readonly (SampleRecord | undefined)[];
}

export interface SampleTopic {
  /** After a failure, the first few records may be stored. */
  append(records: readonly SampleRecord[], ids: RecordIds, signal: AbortSignal): Promise<void>;
  /** Begins at the oldest record if the position is gone. A page is empty only at the end of all acknowledged records. */
  read(from: RulePosition, signal: AbortSignal): Promise<SamplePage>;
}

export interface EngineParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'logger'>;
  readonly metrics: AlertMetrics;
  readonly table: AlertTable;
  readonly featureLevel: () => number;
  readonly queries: AlertQueries;
  readonly language: RuleLanguage;
  readonly receivers: readonly Receiver[];
  readonly samples: SampleTopic;
  readonly destination: SampleDestination | undefined;
  /**
   * Returns the current read permissions of the named token.
   * @throws LogboomError if the token is withdrawn or has expired
   */
  readonly rightsOf: (author: string) => (topic: string) => boolean;
  /** Appends to the change topic. */
  readonly record: (changes: readonly StateChange[], ids: RecordIds, signal: AbortSignal) => Promise<void>;
  /** See `LeaderTerm.stopIfBroken`. */
  readonly stopIfBroken: (error: unknown) => void;
}

export interface TermParts extends EngineParts {
  /** Aborts when this node no longer leads. */
  readonly signal: AbortSignal;
  /** Tracks the work that has read records and may yet store their text, so that an erasure can wait for it. */
  readonly inFlight: BackgroundJobs;
  /**
   * This random number is stored with what the term makes for the topics, and is the sender of its append ids. So the next leader
   * repeats those ids, and a table that has gone back in time gives no old id to a new record.
   */
  readonly sender: number;
}

export const nowMsOf = ({ environment }: Pick<EngineParts, 'environment'>): number =>
  Math.floor(environment.clock.wallMs());

/** Runs `plan` on the newest state, and stores its edits atomically. */
export function change<Result>(
  parts: EngineParts & Pick<TermParts, 'signal'> & Partial<Pick<TermParts, 'sender'>>,
  plan: (draft: AlertDraft) => Result,
): Promise<Result> {
  return parts.table.change(parts.signal, (state) => {
    const sender = parts.featureLevel() >= sixthFeatureLevel ? parts.sender : undefined;
    const draft = new AlertDraft(state, nowMsOf(parts), parts.receivers, sender);
    const result = plan(draft);
    return { edits: draft.finish(), result };
  });
}

/** Returns how many alerts fit into one change. Each has two label sets, and a record for the change topic. */
export const alertsPerChange = ({ table }: EngineParts): number =>
  Math.max(1, Math.min(200, Math.floor(table.changeBytesMax / (32 * 1024))));

/**
 * @throws LogboomError if the author may not read a topic that the rule names, because the rule would silently miss its
 *   records
 */
export function readableBy(parts: Pick<EngineParts, 'rightsOf'>, rule: Rule): (topic: string) => boolean {
  const mayRead = parts.rightsOf(rule.author);
  const denied = rule.plan.topics.find((topic) => !mayRead(topic));
  if (denied === undefined) return (topic) => reaches(rule, topic) && mayRead(topic);
  const message = `Token ${rule.author} may not read the topic ${denied}. Apply the rule with a token that may.`;
  throw new LogboomError('PERMISSION_DENIED', message, {
    facts: { token: rule.author, right: 'read', stream: denied },
  });
}

/** An author whose token is withdrawn or has expired may read nothing. */
export function rightsOrNone(parts: Pick<EngineParts, 'rightsOf'>, { author }: Rule): (topic: string) => boolean {
  try {
    return parts.rightsOf(author);
  } catch (error) {
    if (isLogboomError(error)) return () => false;
    throw error;
  }
}

export const sameLabelsError = (): LogboomError =>
  new LogboomError(
    'RULE_INVALID',
    "Two series have the same labels once the rule's are applied. Do not override a label in which they differ.",
  );

/** Returns the rule's expanded labels for each item of `data`. */
export async function expandLabels(
  { language, signal }: Pick<TermParts, 'language' | 'signal'>,
  { labels }: Rule,
  data: readonly TemplateData[],
): Promise<LabelSet[]> {
  if (!hasTemplates(labels) || data.length === 0) return data.map(() => labels);
  return (await language.expand({ labels, annotations: {} }, data, signal)).map((texts) => texts.labels);
}

/** Returns whether every node knows the entries of feature level 4, and reads `$labels` from the samples. */
export const hasFourthLevel = ({ featureLevel }: Pick<EngineParts, 'featureLevel'>): boolean =>
  featureLevel() >= fourthFeatureLevel;
