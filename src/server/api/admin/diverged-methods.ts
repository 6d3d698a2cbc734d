/** Compares, reads and deletes the states that this node has kept of diverged replicas. */
import {
  historyReader,
  isUnreadable,
  PageReader,
  readLimits,
  StreamsStateMachine,
  type HistoryReader,
  type StreamView,
} from '../../../core/streams/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { isSystemStream } from '../../../lib/base/shards.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { methods, type ResponseOf } from '../../../lib/proto/methods.js';
import { isErasedRecord } from '../../../lib/records/erased.js';
import type { NodeManager, Partitions } from '../../cluster/index.js';
import { batchAtOrAfter, firstLacking, type MembershipAdmin } from '../../cluster/for-admin.js';
import type { CallContext } from '../common/context.js';
import type { StreamCalls } from '../topic-reads/shard-calls.js';
import { encodeReadResponse } from '../wire/responses.js';

export interface DivergedParts {
  readonly environment: Pick<Environment, 'compressor' | 'crc32'>;
  readonly partitions: Pick<Partitions, 'storage'>;
  readonly streams: Pick<StreamCalls, 'read'>;
  readonly membership: Pick<MembershipAdmin, 'reportLostEntries'>;
}

const readRight = { on: 'stream', anyOf: ['read'] } as const;
const acceptCodecs = Object.values(Codec);

export class DivergedMethods {
  readonly #parts: DivergedParts;

  constructor(parts: DivergedParts) {
    this.#parts = parts;
  }

  async compare(
    { name }: messages.CompareDivergedStateRequest,
    context: CallContext,
  ): Promise<messages.CompareDivergedStateResponse> {
    const ranges: messages.DivergedRange[] = [];
    const incomplete = await this.#withStreams(name, context, async (machine, history, isIncomplete) => {
      for (const stream of machine.streams()) {
        if (isSystemStream(stream.name)) continue;
        context.caller.require(readRight, stream.name);
        const fromSeq = await this.#firstLacking(machine, history, stream, context);
        if (fromSeq === stream.nextSeq) continue;
        const first = await batchAtOrAfter(history, stream, fromSeq);
        const firstAppendUnixMs =
          first !== undefined && first.firstSeq <= fromSeq ? first.appendTimeMs : stream.createdMs;
        ranges.push({
          stream: stream.name,
          streamEpoch: stream.epoch,
          fromSeq,
          toSeq: stream.nextSeq,
          firstAppendUnixMs,
        });
      }
      return isIncomplete;
    });
    return { ranges, incomplete: incomplete ?? false };
  }

  async read(
    { name, stream, fromSeq }: messages.ReadDivergedStateRequest,
    context: CallContext,
  ): Promise<messages.ReadDivergedStateResponse> {
    context.caller.require(readRight, stream);
    context.onRead?.(stream);
    const page = await this.#withStreams(name, context, async (machine, history) => {
      if (isSystemStream(stream)) return undefined;
      const pages = new PageReader({ ...this.#parts.environment, machine });
      const start = { type: 'seq', seq: fromSeq } as const;
      const request = { start, direction: 'forward', limit: readLimits.recordsMax, acceptCodecs } as const;
      return encodeReadResponse(await pages.readPage(history, stream, request), history.appliedLsn);
    });
    if (page !== undefined) return { page };
    throw new LogboomError('STREAM_NOT_FOUND', `the diverged state has no topic ${stream}`, { facts: { stream } });
  }

  async delete({ name }: messages.DeleteDivergedStateRequest): Promise<messages.DeleteDivergedStateResponse> {
    // Only the state knows the cuts. One that cannot be compared must still be dismissible.
    await this.#parts.membership.reportLostEntries(name);
    await this.#states.delete(name);
    return {};
  }

  get #states(): NodeManager['divergedStates'] {
    const { storage } = this.#parts.partitions;
    if (storage === undefined) throw new LogboomError('CLUSTER_NOT_FORMED', 'this node has no partitions yet');
    return storage.divergedStates;
  }

  /** Returns undefined for a state of the metadata partition, which has no streams. */
  #withStreams<Value>(
    name: string,
    { signal }: CallContext,
    use: (machine: StreamsStateMachine, history: HistoryReader, isIncomplete: boolean) => Promise<Value>,
  ): Promise<Value | undefined> {
    return this.#states.read(name, async ({ machine, ...rest }) =>
      machine instanceof StreamsStateMachine
        ? use(machine, historyReader({ machine, ...rest }, { signal }), rest.isIncomplete)
        : undefined,
    );
  }

  /**
   * A record with the same LSN, time and content in both histories was appended before they parted. Times alone can be equal
   * after a clock was ahead.
   */
  #firstLacking(
    machine: StreamsStateMachine,
    history: HistoryReader,
    stream: StreamView,
    context: CallContext,
  ): Promise<number> {
    return firstLacking(history, stream, async (kept) => {
      context.signal.throwIfAborted();
      const live = await this.#liveBatch(stream, kept.endSeq - 1, context);
      if (live === 'deleted') return live;
      if (live?.lsn !== kept.lsn || live.appendTimeUnixMs !== kept.appendTimeMs) return false;
      return mayBeEqual(live.batch?.records, await this.#keptRecord(machine, history, stream, kept.endSeq - 1));
    });
  }

  /** Returns a RecordSet of one record; undefined if its segment cannot be read. */
  async #keptRecord(
    machine: StreamsStateMachine,
    history: HistoryReader,
    { name }: StreamView,
    seq: number,
  ): Promise<Uint8Array | undefined> {
    const pages = new PageReader({ ...this.#parts.environment, machine });
    try {
      const { slices } = await pages.readPage(history, name, {
        start: { type: 'seq', seq },
        direction: 'forward',
        limit: 1,
      });
      return slices[0]?.payload;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      return undefined;
    }
  }

  /** Reads the cluster's batch at a position. Returns undefined if its stream is another one, or ends earlier. */
  async #liveBatch(
    { name: stream, epoch: expectedEpoch }: Pick<StreamView, 'name' | 'epoch'>,
    fromSeq: number,
    context: CallContext,
  ): Promise<ResponseOf<'Read'>['batches'][number] | 'deleted' | undefined> {
    const request = methods.Read.request.encode({ stream, expectedEpoch, fromSeq, limit: 1 });
    // The page goes to no client, so it need not hold its share of the read budget until the call ends.
    const onFinished = (release: () => void): void => release();
    try {
      const response = await this.#parts.streams.read(request, { ...context, isForwarded: false, onFinished });
      return methods.Read.response.decode(response).batches[0];
    } catch (error) {
      if (isLogboomError(error, 'RECORD_TRIMMED')) return 'deleted';
      // The loss itself gives the stream a new epoch.
      if (isLogboomError(error, 'STREAM_EPOCH_MISMATCH') && error.facts['fork_seq'] !== undefined)
        return this.#liveBatch({ name: stream, epoch: Number(error.facts['stream_epoch']) }, fromSeq, context);
      const absences = ['STREAM_NOT_FOUND', 'STREAM_EPOCH_MISMATCH', 'SEQ_BEYOND_END'] as const;
      if (absences.some((reason) => isLogboomError(error, reason))) return undefined;
      throw error;
    }
  }
}

/** An erased record counts as equal, so that it is not brought back. */
function mayBeEqual(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  if (one === undefined || other === undefined) return true;
  // The fields of such a short record follow one byte of tag and one of length.
  return [one, other].some((set) => isErasedRecord(set, 2, set.length)) || Buffer.compare(one, other) === 0;
}
