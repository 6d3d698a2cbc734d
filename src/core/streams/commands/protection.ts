/**
 * A protected topic refuses the commands that would delete its records early. Apply decides, so a request that races with the
 * protection is either before it or refused.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import { shortensRetention } from '../../../lib/base/topic-settings.js';
import { isCreating } from '../common/creation.js';
import { isRecovering } from '../common/recovery.js';
import type { RefusedResult, StreamView } from '../common/types.js';
import { refused } from './apply-context.js';
import type { UpdateShardCommand, UpdateStreamCommand } from './commands.js';

const refusedChanges = {
  delete: 'it cannot be deleted',
  shorten: 'its retention cannot be shortened',
  'delete-records': 'its records cannot be deleted',
};

type RefusedChange = keyof typeof refusedChanges;

export function topicProtected(stream: string, change: RefusedChange): RefusedResult {
  const topic = topicOfStream(stream);
  return refused(
    'TOPIC_PROTECTED',
    `Topic ${JSON.stringify(topic)} is protected, so ${refusedChanges[change]}. ` +
      `Lift the protection first, with a request of its own: \`logboom topic update ${topic} --protected off\`.`,
    { stream, topic },
  );
}

/** Returns the same refusal for a caller that checks before it proposes anything. */
export function protectionError(stream: string, change: RefusedChange): LogboomError {
  const { reason, message, facts } = topicProtected(stream, change);
  return new LogboomError(reason, message, { facts });
}

/** The protection before the command counts, so one command cannot both lift it and shorten the retention. */
export function refusedByProtection(
  stream: Pick<StreamView, 'name' | 'config' | 'recovery' | 'sharding'>,
  command: UpdateStreamCommand | UpdateShardCommand,
): RefusedResult | undefined {
  const { name, config } = stream;
  if (!config.protected || isRecovering(stream) || isCreating(stream)) return undefined;
  if (command.type === 'update-shard') {
    // A further shard copies what the first shard has accepted. It may have missed the lifting, and must still catch up.
    if (shardIndexOf(name) > 0) return undefined;
    if (command.sharding.isDeleting) return topicProtected(name, 'delete');
  }
  return shortensRetention(config, command) ? topicProtected(name, 'shorten') : undefined;
}
