/**
 * Appends to the topics that only nodes write. The appends use the peer connections, so no API call can write to these
 * topics.
 */
import * as z from 'zod';
import { appendCommand, createStreamCommand, encodeCommand, expectResult } from '../../../core/streams/index.js';
import type { AppendId, StreamsCommand, StreamsLimits, StreamsResult } from '../../../core/streams/index.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { ProtobufWriter } from '../../../lib/base/protobuf.js';
import { alertTopic, auditTopic, ownTopicMark, readAuditTopic, sampleTopic } from '../../../lib/base/shards.js';
import type { AppendAdmission } from '../common/admission.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../common/leader-call.js';
import type { Router } from '../common/routing.js';
import { systemChunkBytes } from '../streams/system-stream.js';
import { systemTopics } from '../../../lib/base/system-topics.js';

export interface OwnTopicsParts extends LeaderCallParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly admission: AppendAdmission;
  readonly limits: StreamsLimits;
  readonly featureLevel: () => number;
}

export interface OwnRecord {
  readonly line: string;
  readonly attributes: Readonly<Record<string, string>>;
}

export interface OwnRecords {
  readonly topic: typeof alertTopic | typeof auditTopic | typeof readAuditTopic | typeof sampleTopic;
  readonly records: readonly OwnRecord[];
}

/**
 * Returns the id of a batch that begins with the record at this index. Every attempt must give a record the same id and the same
 * successors, and later records must get later ids.
 */
export type RecordIds = (index: number) => AppendId;

interface OwnBatch extends OwnRecords {
  readonly id?: AppendId | undefined;
}

const batchRecordsMax = 100;

const unsigned = z.int().nonnegative();
const idSchema = z.object({
  sender: unsigned,
  slot: unsigned,
  number: unsigned,
  oldestOpen: unsigned,
  sentMs: unsigned,
  isRetry: z.boolean(),
});

const batchSchema = z.object({
  topic: z.enum([alertTopic, auditTopic, readAuditTopic, sampleTopic]),
  records: z.array(z.object({ line: z.string(), attributes: z.record(z.string(), z.string()) })).min(1),
  id: idSchema.optional(),
});

export class OwnTopics {
  readonly #parts: OwnTopicsParts;
  readonly #call: LeaderCall<OwnBatch, number | null>;

  constructor(parts: OwnTopicsParts) {
    this.#parts = parts;
    this.#call = serveLeaderCall<OwnBatch, number | null>(parts, {
      name: 'own-append',
      request: batchSchema,
      answer: z.int().positive().nullable(),
      // A node below feature level 6 sends no id, and expects null.
      handle: (batch) => this.#appendHere(batch).then((count) => (batch.id ? count : null)),
    });
  }

  /** Creates the topic if it is missing. After a failure some of the records may be stored, and the next call skips those. */
  async append({ topic, records }: OwnRecords, idOf: RecordIds, signal: AbortSignal): Promise<void> {
    const { router, featureLevel } = this.#parts;
    for (let index = 0; index < records.length;) {
      const id = featureLevel() >= sixthFeatureLevel ? idOf(index) : undefined;
      const batch = batchFrom(records, index);
      index += (await this.#call(router.partitionOf(topic), { topic, records: batch, id }, signal)) ?? batch.length;
    }
  }

  /** Returns how many records are stored, from the first on. An earlier attempt may have had fewer of them. */
  async #appendHere({ topic, records, id }: OwnBatch): Promise<number> {
    const { environment, router, admission, limits, featureLevel, leaders } = this.#parts;
    const partitionId = router.partitionOf(topic);
    if (leaders.routeOf(partitionId)?.type !== 'local') throw leaders.notLeader(partitionId);
    // The audit's few records may use the disk's reserve, like the deletions that they report.
    if (topic !== auditTopic) admission.requireDiskSpace();
    const replica = router.replica(partitionId);
    // A node sends an id only at level 6, even if this one has not learned of that yet.
    const level = Math.max(featureLevel(), id ? sixthFeatureLevel : 0);
    const propose = async (command: StreamsCommand): Promise<StreamsResult> => {
      const stamp = { timeMs: Math.floor(environment.clock.wallMs()), featureLevel: level };
      return (await replica.propose(encodeCommand(command, stamp))).result;
    };
    const stream =
      replica.machine.streamByName(topic) ??
      expectResult(await propose(this.#creation(topic)), 'stream-created').stream;
    // Whoever may write to such a topic could forge samples.
    if (topic === sampleTopic && stream.fencingToken !== ownTopicMark)
      throw new LogboomError(
        'PERMISSION_DENIED',
        'a user has created a topic of this name; save its records, and delete it',
      );
    const payload = Buffer.concat(records.map(encodeRecord));
    const sizes = { recordCount: records.length, uncompressedBytes: payload.length };
    const batch = { codec: Codec.none, ...sizes, contentCrc: environment.crc32(payload), payload };
    const { fencingToken } = stream;
    const result = await propose(appendCommand(stream, batch, { fencingToken, id }, limits));
    // The sender has gone on to later records, so the first of these is stored.
    if (result.type === 'refused' && result.reason === 'CANCELLED') return 1;
    const { firstSeq, lastSeq } = expectResult(result, 'appended');
    return lastSeq - firstSeq + 1;
  }

  #creation(name: OwnRecords['topic']): StreamsCommand {
    const { environment, limits } = this.#parts;
    const { retentionAgeMs = 0, retentionBytes = 0 } = systemTopics.get(name) ?? {};
    // The audit's few records are found quickly without an index, and samples are rarely searched.
    const config = {
      retentionAgeMs,
      retentionBytes,
      ...([auditTopic, sampleTopic].includes(name) && { indexDisabled: true }),
    };
    const request = { name, config, fencingToken: ownTopicMark, ifNotExists: true };
    const command = createStreamCommand(request, nextIdentity(environment.random), limits);
    return { ...command, streamsMax: Number.MAX_SAFE_INTEGER };
  }
}

function batchFrom(records: readonly OwnRecord[], index: number): OwnRecord[] {
  const batch: OwnRecord[] = [];
  let bytes = 0;
  for (const record of records.slice(index, index + batchRecordsMax)) {
    bytes += encodeRecord(record).length;
    if (bytes > systemChunkBytes && batch.length > 0) break;
    batch.push(record);
  }
  return batch;
}

/** Encodes a RecordSet of one Record. */
function encodeRecord({ line, attributes }: OwnRecord): Uint8Array {
  const record = new ProtobufWriter().string(1, line);
  for (const [key, value] of Object.entries(attributes))
    record.message(3, new ProtobufWriter().string(1, key).string(2, value));
  return new ProtobufWriter().message(1, record).finish();
}
