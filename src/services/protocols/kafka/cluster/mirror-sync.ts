/** MirrorMaker's requests say less than the source has, and it shows nobody the answers. These rules keep a mirror's retention. */
import { retentionNames, type TopicSettings } from '../../../../lib/base/topic-settings.js';
import { defaultRetentionOf } from '../../../../server/api/for-protocols.js';
import { changedSettingsOf, isDeletion, retentionGroup, tierGroup, type KafkaConfigChange } from './config-changes.js';
import { configNameOf, storedConfigsOf } from './topic-configs.js';
import type { KafkaClusterParts } from './topics.js';

/** A copy of a topic with its defaults names over 20 configs, and a program's own topic a few. */
const copiedConfigsMin = 15;

/**
 * Returns the change for IncrementalAlterConfigs. Unless it is told to send the source's defaults, MirrorMaker deletes every config
 * that the source topic lacks, every ten minutes. Such a sync shows itself by deleting configs that neither act nor are set. It takes
 * back only what a Kafka client has set, and a topic that loses its retention in this way gets that of a new topic.
 *
 * @throws KafkaRefusal
 */
export function incrementalSettingsOf(
  parts: KafkaClusterParts,
  configs: readonly KafkaConfigChange[],
  present: TopicSettings,
  topic: string,
): TopicSettings {
  const stored = storedConfigsOf(parts.configuration, present);
  const deletesUnset = (config: KafkaConfigChange): boolean => isDeletion(config) && !stored.has(config.name);
  const acts = ({ name }: KafkaConfigChange): boolean => retentionGroup.includes(name) || tierGroup.includes(name);
  const isSync = configs.some((config) => deletesUnset(config) && !acts(config));
  if (!isSync) return changedSettingsOf(parts, configs, present);
  const meant = configs.filter((config) => !deletesUnset(config));
  const change = changedSettingsOf(parts, meant, present);
  const after = { ...present, ...change };
  const hasRetention = (settings: TopicSettings): boolean => {
    const own = storedConfigsOf(parts.configuration, settings);
    return settings.keepAll === true || retentionNames.some((name) => settings[name] || own.has(configNameOf(name)));
  };
  const setsLimit = meant.some(
    (config) => !isDeletion(config) && retentionNames.map(configNameOf).includes(config.name),
  );
  if (!hasRetention(present) || hasRetention(after) || setsLimit) return change;
  return { ...change, ...defaultRetentionOf(parts.cluster.settings.agreed.newTopics, topic, after) };
}

/** MirrorMaker leaves out what the source has from a broker's file, even where it copies the defaults. */
export function warnOfIncompleteCopy(
  { environment: { logger } }: KafkaClusterParts,
  topic: string,
  configs: readonly KafkaConfigChange[],
): void {
  const missing = retentionGroup.filter((name) => !configs.some((config) => config.name === name));
  if (configs.length < copiedConfigsMin || missing.length === 0) return;
  logger.warn(
    "a Kafka client has copied a topic without some configs, so its retention may differ from the source's; set them at the source, as docs/send/kafka.md#mirrormaker-2 shows",
    { topic, missing: missing.join() },
  );
}
