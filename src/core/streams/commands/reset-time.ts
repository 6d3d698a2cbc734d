import { secondFeatureLevel } from '../../../lib/base/feature-level.js';
import { onStream, storeUpdated, type CommandDefinition } from './apply-context.js';
import type { ResetTimeCommand } from './commands.js';
import { encodeTimeResetsValue } from '../format/time-values.js';
import { timeResetsKey } from '../format/keys.js';

export const resetTime: CommandDefinition<ResetTimeCommand> = {
  type: 8,
  version: 1,
  sinceFeatureLevel: secondFeatureLevel,
  encode: (command) => [command.streamId, command.callerTimeMs],
  decode: (header) => ({ type: 'reset-time', streamId: header.integer(), callerTimeMs: header.integer() }),
  /** The work is constant, however many records the stream has. */
  apply: onStream((stream, command, context) => {
    const { transaction } = context;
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
    return storeUpdated(stream, context);
  }),
};
