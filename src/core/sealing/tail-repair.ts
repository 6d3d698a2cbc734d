/**
 * Gets a stream past corrupt batches in its tail, at the operator's request. The tail is sealed up to the last of them,
 * after which the store deletes them. A batch with a copy goes into a segment as usual. Any other can only be declared
 * lost, and is then sealed as a lost segment that never had a file.
 */
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import { topicOfStream } from '../../lib/base/shards.js';
import type { PastState, StateReader } from '../../lib/base/state-machine.js';
import { membersOf } from '../raft/index.js';
import { readTailBatches, replayAppend, requireStreamById, scanStoredBatches } from '../streams/index.js';
import type { BatchEntry, SealedSegment } from '../streams/index.js';
import { tailOf } from './seal-choice.js';
import { beginSegment, buildSegment, commitSegment, copyToQuorum, heldSearchVersion, type SealIntent } from './seal.js';
import { describeRange, loadSegmentRange } from './segment-loader.js';
import type { DeclareLostRequest, ExaminedSegment, ReplicaSealingParts, SealedReplica } from './types.js';

/** Consecutive corrupt batches with the same outcome. */
interface Run extends Omit<ExaminedSegment, 'segment'> {
  readonly batches: BatchEntry[];
}

const scanBatches = 1024;
const readBytesMax = 2 ** 20;

export class TailRepair {
  /** The segments that are being written, which the sealer must not abort. */
  readonly intents = new Set<SealIntent>();
  readonly #parts: ReplicaSealingParts;

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
  }

  /** Reads all tails, and returns their corrupt ranges as segments of id 0. @throws LogboomError; the signal's reason */
  async run({ dryRun, force }: DeclareLostRequest, signal: AbortSignal): Promise<ExaminedSegment[]> {
    const { replica, environment, releaseNow } = this.#parts;
    const copies = new BatchCopies(replica, signal);
    const examined: ExaminedSegment[] = [];
    for (const { id: streamId, name } of [...replica.machine.streams()]) {
      // Segments are sealed in order, so a run that stays holds up the later ones.
      let isHeldUp = false;
      for (const { batches, ...found } of await this.#examine(streamId, copies, signal)) {
        const segment = withoutFile(streamId, batches);
        let { outcome, problem } = found;
        if (force && outcome === 'in-doubt') outcome = 'declared-lost';
        if (isHeldUp && outcome === 'recovered')
          problem = 'its copy is used once the earlier batches are declared lost';
        if (isHeldUp && !dryRun) outcome = 'in-doubt';
        examined.push({ segment, outcome, problem });
        isHeldUp ||= outcome === 'in-doubt' || (outcome === 'declared-lost' && dryRun);
        if (isHeldUp) continue;
        const { fromSeq, toSeq } = segment;
        if (outcome === 'recovered') await this.#sealBelow(streamId, toSeq, copies.readerWith(batches), signal);
        else await this.#declareLost(segment, signal);
        const facts = { partition: replica.partitionId, stream: name, fromSeq, toSeq, outcome };
        environment.logger.warn('corrupt batches were recovered or declared lost', facts);
      }
    }
    await releaseNow();
    return examined;
  }

  #tailSeq(streamId: number): number {
    const { machine } = this.#parts.replica;
    const stream = machine.streamById(streamId);
    return (stream && tailOf(stream, machine.segments.of(streamId).at(-1))?.fromSeq) ?? Infinity;
  }

  async #examine(streamId: number, copies: BatchCopies, signal: AbortSignal): Promise<Run[]> {
    const { machine, reader } = this.#parts.replica;
    const endSeq = machine.streamById(streamId)?.nextSeq ?? 0;
    const runs: Run[] = [];
    for (let seq = this.#tailSeq(streamId); seq < endSeq;) {
      const batches = await scanStoredBatches(reader, streamId, seq, endSeq, scanBatches);
      seq = batches.at(-1)?.endSeq ?? endSeq;
      for (const batch of await corruptAmong(reader, streamId, batches, signal)) {
        const verdict = await this.#verdictOn(batch, copies, signal);
        const run = runs.at(-1);
        if (run?.outcome === verdict.outcome && run.batches.at(-1)?.endSeq === batch.firstSeq) run.batches.push(batch);
        else runs.push({ ...verdict, batches: [batch] });
      }
    }
    return runs;
  }

  async #verdictOn(batch: BatchEntry, copies: BatchCopies, signal: AbortSignal): Promise<Omit<Run, 'batches'>> {
    try {
      if ((await copies.find(batch)) !== undefined) return { outcome: 'recovered', problem: '' };
    } catch (error) {
      signal.throwIfAborted();
      if (!isLogboomError(error)) throw error;
      return { outcome: 'in-doubt', problem: error.message };
    }
    return { outcome: 'declared-lost', problem: 'they are corrupt, and no log, replica or snapshot has them' };
  }

  async #declareLost(lost: SealedSegment, signal: AbortSignal): Promise<void> {
    const { streamId, fromSeq, toSeq } = lost;
    await this.#sealBelow(streamId, fromSeq, this.#parts.replica.reader, signal);
    if (this.#tailSeq(streamId) >= toSeq) return;
    const { erasures } = requireStreamById(this.#parts.replica.machine, streamId);
    await this.#seal(streamId, erasures.lastLsn, (id) => Promise.resolve({ ...lost, id }));
  }

  async #sealBelow(streamId: number, toSeq: number, reader: StateReader, signal: AbortSignal): Promise<void> {
    const parts = this.#parts;
    const { replica, environment, options, builds } = parts;
    for (let fromSeq = this.#tailSeq(streamId); fromSeq < toSeq; fromSeq = this.#tailSeq(streamId)) {
      const { name, config, erasures } = requireStreamById(replica.machine, streamId);
      const blockBytes = config.indexDisabled === true ? undefined : options.blockBytes;
      const sizes = { weightMax: options.segmentBytes, batchesMax: options.segmentBatches, spanMsMax: Infinity };
      const bounds = { streamId, fromSeq, toSeq, ...sizes, marks: erasures.marks };
      try {
        await builds.run(async () => {
          const draft = replica.segments.codec.draft({
            topic: topicOfStream(name),
            blockBytes,
            searchVersion: heldSearchVersion(parts),
          });
          const { facts } = await loadSegmentRange({ replica: { reader }, environment }, bounds, draft, signal);
          await this.#seal(streamId, erasures.lastLsn, async (id) => {
            const segment = await buildSegment(parts, id, { draft, facts }, signal);
            await copyToQuorum(parts, segment, signal);
            return segment;
          });
        });
      } catch (error) {
        // The sealer or retention may have been quicker.
        if (!isLogboomError(error) || this.#tailSeq(streamId) === fromSeq) throw error;
      }
    }
  }

  async #seal(streamId: number, erasedLsn: number, make: (id: number) => Promise<SealedSegment>): Promise<void> {
    const intent: SealIntent = { id: undefined, afterLsn: this.#parts.replica.lsns.applied };
    this.intents.add(intent);
    try {
      intent.id = await beginSegment(this.#parts, streamId, erasedLsn);
      await commitSegment(this.#parts, await make(intent.id));
    } finally {
      this.intents.delete(intent);
    }
  }
}

/** Halves the batches until they can be read together, or one is left. */
async function corruptAmong(
  reader: StateReader,
  streamId: number,
  batches: readonly BatchEntry[],
  signal: AbortSignal,
): Promise<BatchEntry[]> {
  signal.throwIfAborted();
  if (batches.length === 1 || batches.reduce((sum, { storedBytes }) => sum + storedBytes, 0) <= readBytesMax) {
    try {
      await readTailBatches(reader, streamId, batches);
      return [];
    } catch (error) {
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      if (batches.length <= 1) return [...batches];
    }
  }
  const middle = batches.length >>> 1;
  const earlier = await corruptAmong(reader, streamId, batches.slice(0, middle), signal);
  return [...earlier, ...(await corruptAmong(reader, streamId, batches.slice(middle), signal))];
}

function withoutFile(streamId: number, batches: readonly BatchEntry[]): SealedSegment {
  const appendTimeMsMax = batches.reduce((max, { appendTimeMs }) => Math.max(max, appendTimeMs), 0);
  const first = batches[0] as BatchEntry;
  const last = batches.at(-1) as BatchEntry;
  const facts = describeRange({ streamId, first, last, batchCount: batches.length, appendTimeMsMax });
  const noFile = { sha256: '0'.repeat(64), fileBytes: 0, search: undefined, isLost: true } as const;
  return { ...facts, ...noFile, id: 0, sealLsn: 0, generation: 0 };
}

/** Finds the value of an unsealed batch outside the state store: in the log, on another replica, or in a snapshot. */
class BatchCopies {
  readonly #replica: SealedReplica;
  readonly #signal: AbortSignal;
  /** The snapshot that had the last batch. It keeps that chunk, which often has the next batch too. */
  #snapshot: PastState | undefined;

  constructor(replica: SealedReplica, signal: AbortSignal) {
    this.#replica = replica;
    this.#signal = signal;
  }

  /** Returns undefined if every source says that it has no copy. @throws LogboomError if that is not known */
  async find(batch: BatchEntry): Promise<Uint8Array | undefined> {
    const replica = this.#replica;
    const lsn = asLsn(batch.lsn);
    const peers = membersOf(replica.confState).filter((id) => id !== replica.replicaId);
    const sources = [
      () => replica.repair.commandAt(lsn).then((command) => command && replayAppend(command, batch)),
      ...peers.map((id) => () => replica.repair.recordsOfPeer(id, lsn, this.#signal)),
      () => this.#inAnySnapshot(lsn),
    ];
    let doubt: LogboomError | undefined;
    for (const source of sources) {
      try {
        const value = await source();
        if (value !== undefined) return value;
      } catch (error) {
        if (this.#signal.aborted || !isLogboomError(error)) throw error;
        doubt ??= error;
      }
    }
    if (doubt !== undefined) throw doubt;
    return undefined;
  }

  /** Returns a reader of the store that takes the values of these batches from their copies. */
  readerWith(batches: readonly BatchEntry[]): StateReader {
    const { reader } = this.#replica;
    const byLsn = new Map(batches.map((batch) => [batch.lsn, batch]));
    return {
      appliedLsn: reader.appliedLsn,
      getIndex: (key) => reader.getIndex(key),
      scanIndex: (range) => reader.scanIndex(range),
      getRecords: async (lsns) => {
        const stored = await reader.getRecords(lsns.filter((lsn) => !byLsn.has(lsn)));
        const values: (Uint8Array | undefined)[] = [];
        for (const batch of lsns.map((lsn) => byLsn.get(lsn)))
          values.push(batch === undefined ? stored.shift() : await this.find(batch));
        return values;
      },
    };
  }

  async #inAnySnapshot(lsn: Lsn): Promise<Uint8Array | undefined> {
    let value = await this.#inSnapshot(lsn);
    for (let belowLsn = Infinity; value === undefined;) {
      this.#snapshot = await this.#replica.repair.pastState({ lsn, belowLsn, signal: this.#signal });
      if (this.#snapshot === undefined || this.#snapshot.baseLsn < lsn) return undefined;
      belowLsn = this.#snapshot.baseLsn;
      value = await this.#inSnapshot(lsn);
    }
    return value;
  }

  async #inSnapshot(lsn: Lsn): Promise<Uint8Array | undefined> {
    try {
      return await this.#snapshot?.getRecords(lsn);
    } catch (error) {
      if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
      return undefined;
    }
  }
}
