import { isLogboomError, type LogboomError, type Reason } from '../../../lib/base/errors.js';
import type { LogboomClient } from '../../../client/index.js';
import { withClient, type CommonOptions } from '../../common/context.js';
import { setHint } from '../../common/failure.js';
import { suggestGroupName, suggestName } from '../../common/stream-names.js';

const hints: Partial<Record<Reason, string>> = {
  STREAM_NOT_FOUND: 'See `logboom topic list`, or create it with `logboom topic create NAME`.',
  STREAM_EPOCH_MISMATCH: 'Run the command again to resume; `logboom group describe NAME` shows the checkpoints.',
  GROUP_NOT_FOUND: 'See `logboom group list`.',
  GROUP_IN_USE: 'See `logboom group describe NAME` for its members.',
  GROUP_LIMIT_REACHED: 'See `logboom group list`, and `logboom group delete NAME`.',
  RECORD_TRIMMED: 'See `logboom topic describe NAME` for the positions of each shard.',
  SEQ_BEYOND_END: 'See `logboom topic describe NAME` for the positions of each shard.',
};

/** Works like `withClient`, and adds hints about consumer groups to errors. */
export function withGroupClient(
  options: CommonOptions,
  action: (client: LogboomClient) => Promise<void>,
  group: string | undefined,
): Promise<void> {
  const suggest = (client: LogboomClient, error: LogboomError): Promise<string | undefined> =>
    error.reason === 'GROUP_NOT_FOUND' && group !== undefined
      ? suggestGroupName(client, group)
      : suggestName(client, error, 'topic');
  return withClient(options, async (client) => {
    try {
      await action(client);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      const hint = hints[error.reason];
      if (hint !== undefined) setHint(error, (await suggest(client, error)) ?? hint);
      throw error;
    }
  });
}
