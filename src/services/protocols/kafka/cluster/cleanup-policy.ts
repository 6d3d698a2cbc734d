/**
 * Translates `cleanup.policy`. Nothing is compacted here. A reader that keeps the last value of each key reaches the same state
 * from all records, so `compact` keeps them all, and `compact,delete` keeps all within the retention, as `delete` does.
 */
import { mapSettings, retentionNames, type TopicSettings } from '../../../../lib/base/topic-settings.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';

export const policyName = 'cleanup.policy';

export const policyOf = ({ keepAll }: TopicSettings): string => (keepAll ? 'compact' : 'delete');

export const itemsOf = (list: string): string[] => list.split(',').map((item) => item.trim());

/**
 * Returns the change that gives a topic the policy. As in Kafka, a retention has no effect beside `compact` alone. Refusing it would
 * keep MirrorMaker from copying such a topic.
 *
 * @param value null if the request deletes the policy, and undefined if it does not name it
 * @throws KafkaRefusal
 */
export function changeForPolicy(value: string | null | undefined, present: TopicSettings): TopicSettings {
  const items = itemsOf(value === undefined ? policyOf(present) : (value ?? 'delete'));
  if (items.some((item) => item !== 'compact' && item !== 'delete'))
    throw new KafkaRefusal(ErrorCode.invalidConfig, `${policyName} is delete, compact or both`);
  if (!items.includes('delete')) return { ...mapSettings(retentionNames, () => 0), keepAll: true };
  // Even `false` needs feature level 5, so it is sent only to a topic that has the setting.
  return present.keepAll ? { keepAll: false } : {};
}
