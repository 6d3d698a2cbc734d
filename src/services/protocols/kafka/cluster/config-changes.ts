/** Translates a change of Kafka's configs into one of a topic's settings, which also store the configs as they were set. */
import { sixthFeatureLevel } from '../../../../lib/base/feature-level.js';
import { localLimitNames, mapSettings, pickSettings, retentionNames } from '../../../../lib/base/topic-settings.js';
import type { TopicSettings } from '../../../../lib/base/topic-settings.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import type { KafkaParts } from '../wire/handler.js';
import { configTypeOf, configTypes, formatConfigs, itemsOf, parseConfigs, validValue } from './known-configs.js';
import { hasRepository, noLimits, switched, switchName } from './tier-configs.js';
import { configNameOf, isCompactOnly, limitOf, policyName, policyOf, storedConfigsOf } from './topic-configs.js';

export interface KafkaConfigChange {
  readonly name: string;
  /** Null stands for the default. */
  readonly value: string | null;
  /** The default operation is `set`. */
  readonly configOperation?: number;
}

type NodeParts = Pick<KafkaParts, 'configuration' | 'featureLevel'>;

/** The configs that a request names. Null deletes one. */
type Named = Map<string, string | null>;

const operations = { set: 0, delete: 1, append: 2, subtract: 3 };

export const isDeletion = ({ configOperation }: KafkaConfigChange): boolean => configOperation === operations.delete;

/** The first config of each group decides whether the others act. */
export const retentionGroup: readonly string[] = [policyName, ...retentionNames.map(configNameOf)];
export const tierGroup: readonly string[] = [switchName, ...localLimitNames.map(configNameOf)];

export const acts = ({ name }: KafkaConfigChange): boolean => retentionGroup.includes(name) || tierGroup.includes(name);

/** Returns all settings, for AlterConfigs. A setting that the configs omit has no limit. @throws KafkaRefusal */
export function allSettingsOf(
  parts: NodeParts,
  configs: readonly KafkaConfigChange[],
  present: TopicSettings,
): TopicSettings {
  return {
    ...noLimits,
    ...changeForPolicy(null, present),
    ...mapSettings(retentionNames, () => 0),
    ...(present.kafkaConfigs && { kafkaConfigs: '' }),
    ...changedSettingsOf(parts, configs, noLimits),
  };
}

/** Returns only the settings that the configs change. @throws KafkaRefusal */
export function changedSettingsOf(
  { configuration, featureLevel }: NodeParts,
  configs: readonly KafkaConfigChange[],
  present: TopicSettings,
): TopicSettings {
  const stored = storedConfigsOf(configuration, present);
  const named: Named = new Map();
  for (const config of configs) {
    const { name } = config;
    const before = named.has(name) ? named.get(name) : stored.get(name);
    const value = valueAfter(config, before ?? (name === policyName ? policyOf(present) : ''));
    named.set(name, value === null ? null : validValue(name, value));
  }
  for (const [name, value] of named) {
    if (value === null) stored.delete(name);
    else stored.set(name, value);
  }
  // A limit that was stored while it could not act begins to act with the config that allows it. A retention that acts already is
  // not sent again, because another client may have raised it meanwhile.
  const groups = present.keepAll ? [retentionGroup, tierGroup] : [tierGroup];
  for (const group of groups.filter((names) => names.some((name) => named.has(name))))
    for (const [name, value] of stored) if (group.includes(name)) named.set(name, value);
  const limitsOf = (names: typeof retentionNames | typeof localLimitNames): TopicSettings =>
    Object.fromEntries(
      names.flatMap((name) => (named.has(configNameOf(name)) ? [[name, limitOf(named.get(configNameOf(name)))]] : [])),
    );
  const kafkaConfigs = formatConfigs(stored);
  // The server forgets the stored retention if keep-all is turned on without the configs.
  const isStored = featureLevel() >= sixthFeatureLevel && (kafkaConfigs !== '' || present.kafkaConfigs !== undefined);
  return {
    ...limitsOf(retentionNames),
    ...changeForPolicy(named.get(policyName), present),
    ...(hasRepository(configuration) && switched(named.get(switchName), limitsOf(localLimitNames), present)),
    ...(isStored && { kafkaConfigs }),
  };
}

/** @param list the config's present value, if it is a list */
function valueAfter({ name, value, configOperation = operations.set }: KafkaConfigChange, list: string): string | null {
  if (configOperation === operations.set) return value;
  if (configOperation === operations.delete) return null;
  if (configOperation !== operations.append && configOperation !== operations.subtract) {
    throw new KafkaRefusal(ErrorCode.invalidRequest, `there is no operation ${configOperation} on a config`);
  }
  if (configTypeOf(name) !== configTypes.list) {
    throw new KafkaRefusal(
      ErrorCode.invalidConfig,
      `${JSON.stringify(name.slice(0, 100))} is not a list; set or delete it`,
    );
  }
  if (value === null) return list;
  if (configOperation === operations.append) return `${list},${value}`;
  const removed = new Set(itemsOf(value));
  return itemsOf(list)
    .filter((item) => !removed.has(item))
    .join(',');
}

/**
 * Returns the change that gives a topic the policy. As in Kafka, a retention has no effect beside `compact` alone. Refusing it would
 * keep MirrorMaker from copying such a topic.
 *
 * @param value null if the request deletes the policy, and undefined if it does not name it
 */
function changeForPolicy(value: string | null | undefined, present: TopicSettings): TopicSettings {
  if (isCompactOnly(value === undefined ? policyOf(present) : (value ?? 'delete')))
    return { ...mapSettings(retentionNames, () => 0), keepAll: true };
  // Even `false` needs feature level 5, so it is sent only to a topic that has the setting.
  return present.keepAll ? { keepAll: false } : {};
}

interface MadeChange {
  readonly configs: readonly KafkaConfigChange[];
  readonly present: TopicSettings;
  readonly change: TopicSettings;
}

/** Warns of new configs that are dropped or only stored, although whoever sets them relies on their effect, and of an end of keep-all. */
export function warnOfSurprises(
  { configuration, featureLevel, environment: { logger } }: NodeParts & Pick<KafkaParts, 'environment'>,
  topic: string,
  { configs, present, change }: MadeChange,
): void {
  // A refusal would stop programs that earlier releases have served.
  const dropped = configs.filter((config) => !acts(config) && !isDeletion(config) && config.value !== null);
  if (featureLevel() < sixthFeatureLevel && dropped.length > 0) {
    logger.warn(
      'Kafka configs without an effect are not stored below feature level 6; finish the upgrade, and set them again',
      { topic, configs: dropped.map(({ name }) => name).join() },
    );
  }
  const [before, after] = [parseConfigs(present.kafkaConfigs), parseConfigs(change.kafkaConfigs)];
  const isNew = (name: string, pattern: RegExp): boolean =>
    after.get(name) !== before.get(name) && pattern.test(after.get(name) ?? '');
  if (present.keepAll && change.keepAll === false) {
    logger.warn(
      "a Kafka client has ended a topic's cleanup.policy=compact, so retention now deletes its records; if that was not meant, set the policy again, and see docs/operate/recovery.md#records-were-deleted-by-mistake",
      { topic, ...pickSettings(change, retentionNames) },
    );
  }
  if (isNew('message.timestamp.type', /LogAppendTime/))
    logger.warn("LogAppendTime is only stored: records keep their producers' timestamps", { topic });
  if (!hasRepository(configuration) && tierGroup.some((name) => isNew(name, /^(true|\d+)$/i)))
    logger.warn('configs of tiered storage are only stored, because snapshots.repository is not set', { topic });
}
