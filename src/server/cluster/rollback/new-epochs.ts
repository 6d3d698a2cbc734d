/** What a partition's leader does to begin new epochs: it finds each stream's cut, and proposes them. */
import { inParallel } from '../../../lib/async/in-parallel.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { encodeCommand, expectResult, findBatch, historyReader, restoreSalt } from '../../../core/streams/index.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { StreamCut } from '../../../core/streams/index.js';
import type { StreamsReplica } from '../common/partitions.js';

const searchesMax = 8;
/** The streams of one entry must fit in one write of the store. */
const streamsAtOnce = 1000;

/** Returns the cut of every stream: its first record that was appended after the LSN. */
export async function cutsAfter(replica: StreamsReplica, lsn: number, signal: AbortSignal): Promise<StreamCut[]> {
  const streams = [...replica.machine.streams()];
  const history = historyReader(replica, { signal });
  const cuts: StreamCut[] = [];
  await inParallel(streams, { width: searchesMax, signal }, async (stream) => {
    // A cut that is too early only makes holders read records again, so an unreadable segment need not hold it up.
    const seq = await findBatch(history, stream, (batch) => batch.lsn > lsn, { mayFallShort: true });
    cuts.push({ streamId: stream.id, epoch: stream.epoch, seq });
  });
  return cuts;
}

/**
 * The cluster must have feature level 6.
 *
 * @param history see `BeginEpochsCommand`
 * @throws LogboomError as a proposal does, and LEADERSHIP_LOST if a stream has had another epoch meanwhile
 */
export async function beginEpochs(
  { clock, random, logger }: Pick<Environment, 'clock' | 'random' | 'logger'>,
  replica: StreamsReplica,
  cuts: readonly StreamCut[],
  history?: string,
): Promise<void> {
  const salt = restoreSalt(clock.wallMs(), nextIdentity(random));
  for (let from = 0; from === 0 || from < cuts.length; from += streamsAtOnce) {
    const to = from + streamsAtOnce;
    const entry = encodeCommand(
      { type: 'begin-epochs', salt, cuts: cuts.slice(from, to), history: to >= cuts.length ? history : undefined },
      { timeMs: clock.wallMs(), featureLevel: sixthFeatureLevel },
    );
    if (expectResult((await replica.propose(entry)).result, 'epochs-begun').isOutdated)
      throw new LogboomError('LEADERSHIP_LOST', 'a stream has got another epoch meanwhile; try again');
  }
  const facts = { partition: replica.partitionId, streams: cuts.length };
  if (cuts.length > 0) logger.warn('streams that may have gone back have a new epoch', facts);
}
