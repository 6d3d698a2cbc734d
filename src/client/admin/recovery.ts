/** Brings deleted records back from the snapshot repository: `client.recovery`. */
import { LogboomError } from '../../lib/base/errors.js';
import { pickSettings, publicSettingNames } from '../../lib/base/topic-settings.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { lastingCall } from '../search/calls.js';
import { bounds } from './streams.js';
import type { TopicInfo, Topics } from './topics.js';

/** proto/logboom/v1/recovery.proto explains the fields. */
export type RecoveryPlan = messages.PlanRecoveryRequest &
  Omit<messages.PlanRecoveryResponse, 'streams'> &
  Partial<Pick<messages.PlanRecoveryResponse, 'streams'>>;
export type RecoveryGap = messages.RecoveryGap;

export interface PlanRecoveryOptions extends CallOptions {
  readonly beforeUnixMs: number;
  /** The topic that gets the records. The default is the one that had them. */
  readonly into?: string | undefined;
}

export interface RecoveryProgress extends Omit<messages.RecoverRecordsResponse, 'nextSeq' | 'gap'> {
  /** The plan's records that the target has now. */
  readonly records: number;
  /** The damage that the plan had not found. */
  readonly gaps: readonly RecoveryGap[];
}

export interface RunRecoveryOptions extends CallOptions {
  /** Copies the records although the plan has `laterErasures`. Repeat those on the target afterwards. */
  readonly despiteErasures?: boolean | undefined;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
}

/** The calls have no default deadline. One that is given applies to each step. */
export class Recovery {
  readonly #connection: Connection;
  readonly #topics: Topics;

  constructor(connection: Connection, topics: Topics) {
    this.#connection = connection;
    this.#topics = topics;
  }

  /** Finds the topic as it was just before a time, and changes nothing. @throws LogboomError SNAPSHOT_NOT_FOUND, ERASURE_PENDING */
  async plan(topic: string, options: PlanRecoveryOptions): Promise<RecoveryPlan> {
    const request = { topic, into: options.into ?? topic, beforeUnixMs: Math.floor(options.beforeUnixMs) };
    return {
      ...request,
      ...(await lastingCall(this.#connection, methods.PlanRecovery, { ...request, inPlace: true }, options)),
    };
  }

  /**
   * Gives the topic its records back, in place or as copies, as the plan says. After a failure, plan and run again: no record
   * comes back twice.
   *
   * @throws LogboomError INVALID_ARGUMENT if the plan has a `refusal`; ERASURE_PENDING, SNAPSHOT_NOT_FOUND, and as an append
   */
  async run(plan: RecoveryPlan, options: RunRecoveryOptions = {}): Promise<RecoveryProgress> {
    const { topic, into, refusal, laterErasures, erasures: acceptedErasures } = plan;
    if (refusal !== '') throw new LogboomError('INVALID_ARGUMENT', refusal, { facts: { field: 'into' } });
    if (laterErasures.length > 0 && options.despiteErasures !== true)
      throw new LogboomError('ERASURE_PENDING', `erasure ${laterErasures.join(', ')} may have missed these records`);
    let progress: RecoveryProgress = { records: 0, bytes: 0, erasedRecords: 0, untimedRecords: 0, gaps: [] };
    // A plan that an earlier release has made, and a program has kept, has no streams.
    const { ranges, streams = [], config, shardCount } = plan;
    if (ranges.length + streams.length === 0) return progress;
    const recover = async (range: messages.RecoveryRange, expectedEpoch?: number): Promise<number> => {
      const request = { topic, into, range, expectedEpoch, acceptedErasures };
      const step = await lastingCall(this.#connection, methods.RecoverRecords, request, options);
      progress = progressAfter(progress, range, step);
      options.onProgress?.(progress);
      return step.nextSeq;
    };
    const recoverStreams = async (finish: boolean): Promise<void> => {
      const request = { topic, streams, config, shardCount, acceptedErasures, finish };
      if (streams.length > 0) await lastingCall(this.#connection, methods.RecoverStreams, request, options);
    };

    await recoverStreams(false);
    for (const range of ranges.filter(({ inPlace }) => inPlace).reverse()) {
      for (let rest = range; rest.fromSeq < rest.toSeq;) {
        const toSeq = await recover(rest);
        if (toSeq < rest.toSeq) rest = { ...rest, toSeq, lostToSeq: toSeq };
      }
    }
    await recoverStreams(true);

    const copies = ranges.filter(({ inPlace }) => !inPlace);
    const target = copies.length === 0 ? undefined : await this.#prepareTarget(plan, bounds(options));
    for (const range of copies) {
      for (let { fromSeq } = range; fromSeq < range.toSeq;)
        fromSeq = await recover({ ...range, fromSeq }, target?.shards[range.shard]?.epoch);
    }
    await lastingCall(this.#connection, methods.RecoverRecords, { topic, into, acceptedErasures }, options);
    return progress;
  }

  /** Each shard goes to the one of its index, which keeps the records of a key together and in order. */
  async #prepareTarget(plan: RecoveryPlan, options: CallOptions): Promise<TopicInfo> {
    const { into, config, shardCount: shards, targetShardCount } = plan;
    const settings = config && pickSettings(config, publicSettingNames);
    const target = await (targetShardCount === 0
      ? this.#topics.create(into, { ...options, ...settings, shards, ifNotExists: true })
      : this.#topics.get(into, options));
    return target.shardCount < shards ? this.#topics.update(into, { ...options, shards }) : target;
  }
}

function progressAfter(
  before: RecoveryProgress,
  { fromSeq, toSeq, inPlace }: messages.RecoveryRange,
  { nextSeq, gap, bytes, erasedRecords, untimedRecords }: messages.RecoverRecordsResponse,
): RecoveryProgress {
  const records = inPlace ? toSeq - (gap?.toSeq ?? nextSeq) : (gap?.fromSeq ?? nextSeq) - fromSeq - erasedRecords;
  return {
    records: before.records + records,
    bytes: before.bytes + bytes,
    erasedRecords: before.erasedRecords + erasedRecords,
    untimedRecords: before.untimedRecords + untimedRecords,
    gaps: before.gaps.concat(gap ?? []),
  };
}
