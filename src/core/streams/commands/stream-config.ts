/** Helpers for the stream configuration in the commands that create and update streams and shards. */
import { fourthFeatureLevel, requireFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import {
  mapSettings,
  publicSettingNames,
  requireSettingLevel,
  topicSettingNames,
  withoutUnset,
  type TopicSettingName,
} from '../../../lib/base/topic-settings.js';
import type { LaterConfigFields, StreamConfig } from '../common/types.js';
import type { ConfigChange, StreamsCommand } from './commands.js';

/** Leaves out the optional fields that are off or empty, to match a configuration that was loaded from the store. */
export function changedConfig(config: StreamConfig, change: ConfigChange): StreamConfig {
  const merged = mapSettings(topicSettingNames, (name) => change[name] ?? config[name]);
  const { retentionAgeMs = 0, retentionBytes = 0, ...others } = merged;
  const rateShares = others.rateLimit && (change.rateShares ?? config.rateShares);
  return { retentionAgeMs, retentionBytes, ...withoutUnset({ ...others, rateShares }) };
}

/**
 * Treats an absent field as equal to 0, false or an empty text. Kafka's configs do not count, because they change nothing, and a
 * program that repeats the creation of a topic does not name them.
 */
export function isSameConfig(left: StreamConfig, right: StreamConfig): boolean {
  const names = [...publicSettingNames, 'rateShares'] as const;
  return names.every((name) => (left[name] || undefined) === (right[name] || undefined));
}

type GroupedField = Exclude<keyof LaterConfigFields, 'protected' | 'keepAll' | 'kafkaConfigs'>;

/**
 * The optional fields of a header, in their stored order, each with the first setting of its group. A group is written whole, and
 * needs the feature level of that setting. The mark of an automatic creation follows them, then the protection, `keepAll` and
 * Kafka's configs. The last field is `hasUid` in a creation, and `askedShards` or `expectedKafkaConfigs` in an update.
 */
const groupOfField: Readonly<Record<GroupedField, TopicSettingName>> = {
  indexDisabled: 'indexDisabled',
  time: 'time',
  timeZone: 'time',
  localAgeMs: 'localAgeMs',
  localBytes: 'localAgeMs',
  rateLimit: 'rateLimit',
  rateShares: 'rateLimit',
};
const optionalFields = Object.keys(groupOfField) as readonly GroupedField[];

/**
 * Encodes the optional fields of a header. A command ends after the last group that it uses, so that it has the encoding of the
 * lowest feature level that can hold it.
 *
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED
 */
export function encodeOptionalConfig(command: StreamsCommand, level: number): readonly HeaderField[] {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return [];
  const change = 'config' in command ? changedConfig(command.config, {}) : command;
  const grouped = optionalFields.map((field) => change[field] ?? null);
  const isAutomatic = 'config' in command && command.isAutomatic === true;
  const last =
    'config' in command
      ? command.hasUid
      : command.type === 'update-shard'
        ? command.askedShards
        : command.expectedKafkaConfigs;
  if (last !== undefined) {
    requireFeatureLevel("a topic's uid and asked shards", sixthFeatureLevel, level);
    return [
      ...grouped,
      isAutomatic,
      change.protected ?? null,
      change.keepAll ?? null,
      change.kafkaConfigs ?? null,
      last,
    ];
  }
  if (change.kafkaConfigs !== undefined) {
    requireSettingLevel('kafkaConfigs', level);
    return [...grouped, isAutomatic, change.protected ?? null, change.keepAll ?? null, change.kafkaConfigs];
  }
  if (change.keepAll !== undefined) {
    requireSettingLevel('keepAll', level);
    return [...grouped, isAutomatic, change.protected ?? null, change.keepAll];
  }
  if (change.protected !== undefined) {
    requireSettingLevel('protected', level);
    return [...grouped, isAutomatic, change.protected];
  }
  if (isAutomatic) {
    requireFeatureLevel('the mark of an automatic creation', fourthFeatureLevel, level);
    return [...grouped, true];
  }
  // The shares are written only together with a rate limit.
  const lastUsed = optionalFields.findLast((field) => field !== 'rateShares' && change[field] !== undefined);
  if (lastUsed === undefined) return [];
  const group = groupOfField[lastUsed];
  requireSettingLevel(group, level);
  const count = optionalFields.findLastIndex((field) => groupOfField[field] === group) + 1;
  return grouped.slice(0, count);
}

/** @param command as decoded from the fields before the optional ones */
export function withOptionalConfig(command: StreamsCommand, header: HeaderReader): StreamsCommand {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return command;
  if (header.isAtEnd) return command;
  const indexDisabled = header.optionalBoolean();
  const [time, timeZone] = header.isAtEnd ? [] : [header.optionalText(), header.optionalText()];
  const [localAgeMs, localBytes] = header.isAtEnd ? [] : [header.optionalInteger(), header.optionalInteger()];
  const [rateLimit, rateShares] = header.isAtEnd ? [] : [header.optionalInteger(), header.optionalInteger()];
  const grouped = { indexDisabled, time, timeZone, localAgeMs, localBytes, rateLimit, rateShares };
  const isAutomatic = !header.isAtEnd && header.boolean();
  const isProtected = header.isAtEnd ? undefined : header.optionalBoolean();
  const keepAll = header.isAtEnd ? undefined : header.optionalBoolean();
  const kafkaConfigs = header.isAtEnd ? undefined : header.optionalText();
  const change: LaterConfigFields = { ...grouped, protected: isProtected, keepAll, kafkaConfigs };
  if (command.type === 'update-shard' && !header.isAtEnd)
    return { ...command, ...change, askedShards: header.integer() };
  if (command.type === 'update-stream' && !header.isAtEnd)
    return { ...command, ...change, expectedKafkaConfigs: header.text() };
  if (!('config' in command)) return { ...command, ...change };
  const hasUid = !header.isAtEnd && header.boolean();
  const marks = { ...(isAutomatic && { isAutomatic }), ...(hasUid && { hasUid }) };
  return { ...command, config: changedConfig(command.config, change), ...marks };
}
