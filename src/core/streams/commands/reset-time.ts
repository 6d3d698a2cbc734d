import { secondFeatureLevel } from '../../../lib/base/feature-level.js';
import { streamGone, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { ResetTimeCommand } from './commands.js';
import { encodeTimeResetsValue } from '../format/time-values.js';
import { timeResetsKey } from '../format/keys.js';
import { viewOf } from '../state/stream-table.js';
import type { StreamsResult } from '../common/types.js';

export const resetTime: CommandDefinition<ResetTimeCommand> = {
  type: 8,
  version: 1,
  sinceFeatureLevel: secondFeatureLevel,
  encode: (command) => [command.streamId, command.callerTimeMs],
  decode: (header) => ({ type: 'reset-time', streamId: header.integer(), callerTimeMs: header.integer() }),
  apply: applyResetTime,
};

/** The work is constant, however many records the stream has. */
function applyResetTime(command: ResetTimeCommand, context: ApplyContext): StreamsResult {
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
