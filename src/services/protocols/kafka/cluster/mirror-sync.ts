/** MirrorMaker's requests say less than the source has, and it shows nobody the answers. These rules keep a mirror's retention. */
import { sixthFeatureLevel } from '../../../../lib/base/feature-level.js';
import { mapSettings, retentionNames, type TopicSettings } from '../../../../lib/base/topic-settings.js';
import { defaultRetentionOf } from '../../../../server/api/for-protocols.js';
import { acts, changedSettingsOf, isDeletion, retentionGroup, type KafkaConfigChange } from './config-changes.js';
import { configNameOf, storedConfigsOf } from './topic-configs.js';
import type { KafkaClusterParts } from './topics.js';

/**
 * Returns the change for IncrementalAlterConfigs. Unless it is told to send the source's defaults, MirrorMaker deletes every config
 * that the source topic lacks, every ten minutes. Each of its deletions carries the source's value, also for configs that neither act
 * nor are set here. Other tools send no value, or delete only what is set. A sync takes back only what a Kafka client has set, and a
 * limit that is taken back rises to that of a new topic, and never falls.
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
  // Below feature level 6, nothing says who has set a limit, and one that the source has dropped must not go on deleting.
  const unknown = parts.featureLevel() < sixthFeatureLevel ? retentionNames.map(configNameOf) : [];
  const deletesUnset = (config: KafkaConfigChange): boolean =>
    isDeletion(config) && !stored.has(config.name) && !unknown.includes(config.name);
  const isSync = configs.some((config) => deletesUnset(config) && !acts(config) && Boolean(config.value));
  if (!isSync) return changedSettingsOf(parts, configs, present);
  const meant = configs.filter((config) => !deletesUnset(config));
  const change = changedSettingsOf(parts, meant, present);
  const defaults = defaultRetentionOf(parts.cluster.settings.agreed.newTopics, topic, { ...present, ...change });
  const takenBack = retentionNames.filter((name) =>
    meant.some((config) => isDeletion(config) && config.name === configNameOf(name)),
  );
  return {
    ...change,
    ...mapSettings(takenBack, (name) =>
      defaults[name] && present[name] ? Math.max(defaults[name], present[name]) : 0,
    ),
  };
}

/** A copy of a topic with its defaults names over 20 configs, and a program's own topic a few. Only a warning depends on this. */
const copiedConfigsMin = 15;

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
