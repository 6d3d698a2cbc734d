/** Begins new epochs for streams that have gone back, as a restore does. The records from each cut on stay where they are. */
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { asSeq } from '../../../lib/base/ids.js';
import type { ApplyContext, CommandDefinition } from './apply-context.js';
import type { BeginEpochsCommand } from './commands.js';
import { forkedEpoch, forksKept } from '../common/fork.js';
import type { StreamsResult } from '../common/types.js';
import { encodeLastEpochsValue } from '../format/epoch-values.js';
import { lastEpochsKey } from '../format/keys.js';
import type { StreamState } from '../state/stream-table.js';

export const beginEpochs: CommandDefinition<BeginEpochsCommand> = {
  type: 33,
  version: 1,
  sinceFeatureLevel: sixthFeatureLevel,
  encode: ({ salt, cuts, history }) => [
    salt,
    cuts.map(({ streamId, epoch, seq }) => [streamId, epoch, seq]),
    history ?? null,
  ],
  decode: (header) => ({
    type: 'begin-epochs',
    salt: header.integer(),
    cuts: header.list((cut) => ({ streamId: cut.integer(), epoch: cut.integer(), seq: cut.integer() })),
    history: header.optionalText(),
  }),
  apply: applyBeginEpochs,
};

/** Each stream is judged alone, so that the replay of one stream has the same effect on it. */
function applyBeginEpochs({ salt, cuts, history }: BeginEpochsCommand, context: ApplyContext): StreamsResult {
  let isOutdated = false;
  for (const { streamId, epoch, seq } of cuts) {
    const stream = context.streams.applyingById(streamId);
    if (stream?.epoch === epoch) beginEpoch(stream, { seq, salt }, context);
    else isOutdated ||= stream !== undefined;
  }
  if (history !== undefined && !isOutdated)
    context.transaction.putIndex(lastEpochsKey, encodeLastEpochsValue({ lsn: context.lsn, history }));
  return { type: 'epochs-begun', isOutdated };
}

export function beginEpoch(
  stream: StreamState,
  { seq, salt }: { readonly seq: number; readonly salt: number },
  { streams, transaction }: Pick<ApplyContext, 'streams' | 'transaction'>,
): void {
  // A trim may have overtaken the cut, and the snapshot that a state has stored for that trim must stay valid.
  const ended = { epoch: stream.epoch, seq: asSeq(Math.min(Math.max(seq, stream.firstSeq), stream.nextSeq)) };
  stream.forks = [...stream.forks, ended].slice(-forksKept);
  stream.epoch = forkedEpoch(stream.epoch, salt);
  streams.store(stream, transaction);
}
