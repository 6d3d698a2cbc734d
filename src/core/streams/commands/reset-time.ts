import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { streamGone, type ApplyContext } from './apply-context.js';
import type { ResetTimeCommand } from './commands.js';
import { encodeTimeResetsValue } from '../format/time-values.js';
import { timeResetsKey } from '../format/keys.js';
import { viewOf } from '../state/stream-table.js';
import type { StreamsResult } from '../common/types.js';

export const resetTimeType = 8;
export const resetTimeVersion = 1;

export function encodeResetTime(command: ResetTimeCommand): readonly HeaderField[] {
  return [command.streamId, command.callerTimeMs];
}

export function decodeResetTime(header: HeaderReader): ResetTimeCommand {
  return { type: 'reset-time', streamId: header.integer(), callerTimeMs: header.integer() };
}

/** The work is constant, however many records the stream has. */
export function applyResetTime(command: ResetTimeCommand, context: ApplyContext): StreamsResult {
  const { streams, transaction } = context;
  const stream = streams.applyingById(command.streamId);
  if (stream === undefined) return streamGone(command.streamId);
  // Times that are set back too far make retention delete records. Take the later of two clocks, so that one slow clock
  // cannot cause this.
  const timeMs = Math.max(context.timeMs, command.callerTimeMs);
  if (stream.lastAppendMs > timeMs) {
    const earlier = stream.timeResets.filter((reset) => reset.timeMs < timeMs);
    stream.timeResets = [...earlier, { belowSeq: stream.nextSeq, timeMs }];
    stream.lastAppendMs = timeMs;
    transaction.putIndex(timeResetsKey(stream.id), encodeTimeResetsValue(stream.timeResets));
  }
  stream.createdMs = Math.min(stream.createdMs, timeMs);
  streams.store(stream, transaction);
  return { type: 'stream-updated', stream: viewOf(stream) };
}
