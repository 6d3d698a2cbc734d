/**
 * Ends the epoch of each stream that a majority has gone on without, when this node has come back with the evidence. The kept
 * state gives the exact cuts, even if both logs were trimmed long ago.
 */
import * as z from 'zod';
import { backoffMs } from '../../../lib/async/backoff.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { sleep, untilNextRoundMs } from '../../../lib/base/ports/clock.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import { partitionOfState } from '../../../core/partition/index.js';
import {
  appendTimeOf,
  batchHolding,
  forkSeqOf,
  historyReader,
  StreamsStateMachine,
} from '../../../core/streams/index.js';
import type { StreamsReplica } from '../common/partitions.js';
import { metadataPartition, type LocalReplicas } from '../common/replicas.js';
import { beginEpochs } from './new-epochs.js';
import { serveOnLeader, type LeaderCall, type OnLeaderParts } from './on-leader.js';
import { firstLacking } from './shared-records.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { HistoryReader, StreamView } from '../../../core/streams/index.js';
import type { ClusterView } from '../common/cluster-view.js';

const pausesMs = { minMs: 1000, maxMs: 30_000 };
const streamsAtOnce = 8;

const positionSchema = z.object({ partitionId: z.int(), streamId: z.int(), epoch: z.int(), seq: z.int() });
const batchSchema = positionSchema.extend({ lsn: z.int(), appendTimeMs: z.int() });
/** The cluster lacks the records from `seq` up to `toSeq`. */
const lossSchema = positionSchema.extend({ toSeq: z.int() });
type Position = z.infer<typeof positionSchema>;
type Batch = z.infer<typeof batchSchema>;
type Loss = z.infer<typeof lossSchema>;

export interface LostEntriesParts extends OnLeaderParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'logger'>;
  readonly view: Pick<ClusterView, 'featureLevel'>;
  readonly replicas: Pick<LocalReplicas, 'find' | 'storage'>;
}

export class LostEntries {
  readonly #parts: LostEntriesParts;
  readonly #askIfShared: LeaderCall<Batch, boolean | 'deleted'>;
  readonly #reportLoss: LeaderCall<Loss, void>;

  constructor(parts: LostEntriesParts) {
    this.#parts = parts;
    this.#askIfShared = serveOnLeader(parts, {
      name: 'has-batch',
      request: batchSchema,
      answer: z.union([z.boolean(), z.literal('deleted')]),
      handle: (replica, batch) => this.#hasBatch(replica, batch),
    });
    this.#reportLoss = serveOnLeader(parts, {
      name: 'lost-records',
      request: lossSchema,
      answer: z.void(),
      handle: (replica, loss) => this.#endEpoch(replica, loss),
    });
  }

  /** Reports each kept state once in this process. It ends when the signal aborts. */
  async run(): Promise<void> {
    const { environment, replicas, signal } = this.#parts;
    const { clock } = environment;
    let reported: string[] = [];
    for (let failures = 0; !signal.aborted;) {
      const names = replicas.storage?.divergedStates.names ?? [];
      reported = reported.filter((name) => names.includes(name));
      for (const name of names) if (!reported.includes(name) && (await this.report(name))) reported.push(name);
      failures = reported.length === names.length ? 0 : failures + 1;
      await sleep(clock, untilNextRoundMs(clock, backoffMs(pausesMs, failures + 1)), signal);
    }
  }

  /**
   * Gives a new epoch to every stream that lacks records of the kept state. Repeating it changes nothing. It returns false if a
   * later attempt may get further, and never throws, because a kept state may be corrupt in any way.
   */
  async report(name: string): Promise<boolean> {
    const { environment, view, replicas, signal } = this.#parts;
    if (replicas.storage?.divergedStates.names.includes(name) !== true) return true;
    try {
      const partitionId = partitionOfState(name);
      if (partitionId === metadataPartition) return true;
      if (view.featureLevel < sixthFeatureLevel) return false;
      await replicas.storage.divergedStates.read(name, async ({ machine, ...rest }) => {
        if (!(machine instanceof StreamsStateMachine)) return;
        const history = historyReader({ machine, ...rest }, { signal });
        await inParallel([...machine.streams()], { width: streamsAtOnce, signal }, (stream) =>
          this.#compare(partitionId, history, stream),
        );
      });
      return true;
    } catch (error) {
      const mayPass = signal.aborted || isLogboomError(error) || isDiskError(error);
      if (mayPass) environment.logger.debug('a diverged state cannot be compared yet', { name, error });
      else environment.logger.error('a diverged state cannot be compared, so it ends no epochs', { name, error });
      return !mayPass;
    }
  }

  async #compare(partitionId: PartitionId, history: HistoryReader, kept: StreamView): Promise<void> {
    const stream = { partitionId, streamId: kept.id, epoch: kept.epoch };
    const seq = await firstLacking(history, kept, ({ endSeq, lsn, appendTimeMs }) =>
      this.#askIfShared({ ...stream, seq: endSeq - 1, lsn, appendTimeMs }),
    );
    if (seq < kept.nextSeq) await this.#reportLoss({ ...stream, seq, toSeq: kept.nextSeq });
  }

  async #hasBatch(replica: StreamsReplica, batch: Batch): Promise<boolean | 'deleted'> {
    const live = streamOf(replica, batch);
    if (live === undefined || batch.seq < live.stream.firstSeq) return 'deleted';
    const own = await batchHolding(historyReader(replica, { signal: this.#parts.signal }), live.stream, batch.seq);
    // The cluster may have reset the times since the state was kept.
    return own?.lsn === batch.lsn && own.appendTimeMs === appendTimeOf(live.stream, batch.seq, batch.appendTimeMs);
  }

  async #endEpoch(replica: StreamsReplica, loss: Loss): Promise<void> {
    const live = streamOf(replica, loss);
    if (live === undefined) return;
    const { id: streamId, epoch, firstSeq } = live.stream;
    const seq = Math.max(loss.seq, firstSeq);
    if (seq < Math.min(loss.toSeq, live.endSeq))
      await beginEpochs(this.#parts.environment, replica, [{ streamId, epoch, seq }]);
  }
}

/** Returns the cluster's stream, and where the epoch ends in it. The result is undefined if it has never had that epoch. */
function streamOf(
  { machine }: StreamsReplica,
  { streamId, epoch }: Position,
): { readonly stream: StreamView; readonly endSeq: number } | undefined {
  const stream = machine.streamById(streamId);
  const endSeq = stream && (stream.epoch === epoch ? Infinity : forkSeqOf(stream, epoch));
  return stream === undefined || endSeq === undefined ? undefined : { stream, endSeq };
}
