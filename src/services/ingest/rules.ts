/** The contract between the sink and the ingest rules, which src/services/ingest-rules stores and runs. */
import type { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { shardName } from '../../lib/base/shards.js';
import type { DirectRules } from '../../server/api/for-protocols.js';
import type { EncodedLabelSet, LabelPair, LabelSets } from './label-sets.js';

/** One version of all rule sets. */
export interface RuleBook {
  /** The sets as JSON. Only workers compile them. */
  readonly text: string;
  covers(topic: string): boolean;
}

export interface RuleSource {
  /** This is undefined until the node knows the rules. Nothing may be written until then. */
  readonly book: RuleBook | undefined;
  /** The right with which a sender creates a missing topic. */
  readonly rightToCreate: 'append' | 'admin';
  /** A shard's leader applies these masks to the batches of producers. */
  readonly allWriters: Pick<DirectRules, 'mask'>;
  /** @throws LogboomError INGEST_RULES_UNAVAILABLE */
  load(): Promise<RuleBook>;
  /** Counts topics against a set's `maxTopics`, and returns those that fit. */
  claim(set: string, topics: readonly string[], signal: AbortSignal): Promise<readonly string[]>;
  count(counts: RuleReport['counts']): void;
}

/** The shards of targets are numbered on from those of the sender's topic, so that one group writes to them all. */
export interface Target {
  readonly firstShard: number;
  readonly shardCount: number;
  readonly topicEpoch?: number | undefined;
}

/** All that a worker needs to apply the rules to one sender's writes to one topic. */
export interface RulePlan {
  readonly id: number;
  readonly text: string;
  readonly topic: string;
  /** Text in the place of a target is the reason why records cannot go there. */
  readonly targets: ReadonlyMap<string, Target | string>;
  /** The plan will get no further targets. */
  readonly isFinal: boolean;
}

export interface RuleReport {
  readonly counts: readonly { readonly set: string; readonly rule: string; readonly records: number }[];
  /**
   * The targets that the plan lacks, each with the set that must claim it, unless its name is fixed. If there are any,
   * nothing of the request is stored.
   */
  readonly missing: ReadonlyMap<string, string | undefined>;
}

export interface OpenRecord {
  /** The encoded record. Masks rewrite it. */
  readonly fields: ByteBuffer;
  readonly valueStart: number;
  readonly valueEnd: number;
  readonly labels: EncodedLabelSet | undefined;
  readonly cutBytes: number;
  readonly isUnfinished: boolean;
  /** The value is the rest of a line whose beginning the masks do not see. */
  readonly isContinued?: boolean;
  /** The value is a part of the body that its format could not read. */
  readonly isUnread: boolean;
}

export interface Verdict {
  readonly labels: EncodedLabelSet | undefined;
  readonly target: Target | undefined;
  readonly marks: { readonly kind: 'syntax' | 'size' | 'route'; readonly cause: string }[];
}

/** A record as the rules have left it. */
export interface PreviewedRecord {
  readonly value: Buffer;
  /** Its labels, and then its attributes. */
  readonly fields: readonly LabelPair[];
}

export interface RequestRules {
  /** Returns undefined for a record that is dropped. */
  judge(record: OpenRecord): Verdict | undefined;
  /** Masks the text with the rules that matched the record in the latest call of `judge`. */
  maskText(text: string): string;
  report(): RuleReport;
  /** Returns the same rules, except that they count nothing here, and drop each record after passing it on. */
  preview(onRecord: (record: PreviewedRecord) => void): RequestRules;
}

export type OpenRules = (plan: RulePlan, labelSets: LabelSets, recordBytesMax: number) => RequestRules;

export function streamOf({ topic, targets }: RulePlan, shard: number): string {
  for (const [name, target] of targets) {
    if (typeof target !== 'string' && shard >= target.firstShard && shard < target.firstShard + target.shardCount)
      return shardName(name, shard - target.firstShard);
  }
  return shardName(topic, shard);
}
