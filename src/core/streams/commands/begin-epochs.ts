/** Begins new epochs for streams that have gone back, as a restore does. The records from each cut on stay where they are. */
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { asSeq } from '../../../lib/base/ids.js';
import type { ApplyContext } from './apply-context.js';
import type { BeginEpochsCommand } from './commands.js';
import { forkedEpoch, forksKept } from '../common/fork.js';
import type { StreamsResult } from '../common/types.js';
import { encodeLastEpochsValue } from '../format/epoch-values.js';
import { lastEpochsKey } from '../format/keys.js';
import type { StreamState } from '../state/stream-table.js';

export const beginEpochsType = 33;
export const beginEpochsVersion = 1;

export function encodeBeginEpochs({ salt, cuts, history }: BeginEpochsCommand): readonly HeaderField[] {
  return [salt, cuts.map(({ streamId, epoch, seq }) => [streamId, epoch, seq]), history ?? null];
}

export function decodeBeginEpochs(header: HeaderReader): BeginEpochsCommand {
  return {
    type: 'begin-epochs',
    salt: header.integer(),
    cuts: header.list((cut) => ({ streamId: cut.integer(), epoch: cut.integer(), seq: cut.integer() })),
    history: header.optionalText(),
  };
}

/** Each stream is judged alone, so that the replay of one stream has the same effect on it. */
export function applyBeginEpochs({ salt, cuts, history }: BeginEpochsCommand, context: ApplyContext): StreamsResult {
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
