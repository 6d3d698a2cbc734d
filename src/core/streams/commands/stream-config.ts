/** Helpers for the stream configuration in the commands that create and update streams and shards. */
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { mapSettings, requireSettingLevel, topicSettingNames, withoutUnset } from '../../../lib/base/topic-settings.js';
import type { LaterConfigFields, StreamConfig } from '../common/types.js';
import type { ConfigChange, StreamsCommand } from './commands.js';

/** Leaves out the optional fields that are off or empty, to match a configuration that was loaded from the store. */
export function changedConfig(config: StreamConfig, change: ConfigChange): StreamConfig {
  const merged = mapSettings(topicSettingNames, (name) => change[name] ?? config[name]);
  const { retentionAgeMs = 0, retentionBytes = 0, ...others } = merged;
  const rateShares = others.rateLimit && (change.rateShares ?? config.rateShares);
  return { retentionAgeMs, retentionBytes, ...withoutUnset({ ...others, rateShares }) };
}

/** Treats an absent field as equal to 0, false or an empty text. */
export function isSameConfig(left: StreamConfig, right: StreamConfig): boolean {
  const names = [...topicSettingNames, 'rateShares'] as const;
  return names.every((name) => (left[name] || undefined) === (right[name] || undefined));
}

/**
 * Encodes the last fields of a header: the index switch, the time setting, the local limits and the rate limit. A
 * command ends after the last group that it uses, so that it has the encoding of the lowest feature level that can hold
 * it.
 *
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED
 */
export function encodeOptionalConfig(command: StreamsCommand, level: number): readonly HeaderField[] {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return [];
  const change = 'config' in command ? changedConfig(command.config, {}) : command;
  const { indexDisabled, time, timeZone, localAgeMs, localBytes, rateLimit, rateShares } = change;
  const inStoredOrder: LaterConfigFields = {
    indexDisabled,
    time,
    timeZone,
    localAgeMs,
    localBytes,
    rateLimit,
    rateShares,
  };
  const fields = Object.values(inStoredOrder).map((field) => field ?? null);
  if (rateLimit !== undefined) {
    requireSettingLevel('rateLimit', level);
    return fields.slice(0, 7);
  }
  if ((localAgeMs ?? localBytes) !== undefined) {
    requireSettingLevel('localAgeMs', level);
    return fields.slice(0, 5);
  }
  if ((time ?? timeZone) !== undefined) {
    requireSettingLevel('time', level);
    return fields.slice(0, 3);
  }
  if (indexDisabled === undefined) return [];
  requireSettingLevel('indexDisabled', level);
  return [indexDisabled];
}

/** @param command as decoded from the fields before the optional ones */
export function withOptionalConfig(command: StreamsCommand, header: HeaderReader): StreamsCommand {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return command;
  if (header.isAtEnd) return command;
  const indexDisabled = header.optionalBoolean();
  const [time, timeZone] = header.isAtEnd ? [] : [header.optionalText(), header.optionalText()];
  const [localAgeMs, localBytes] = header.isAtEnd ? [] : [header.optionalInteger(), header.optionalInteger()];
  const [rateLimit, rateShares] = header.isAtEnd ? [] : [header.optionalInteger(), header.optionalInteger()];
  const change: LaterConfigFields = { indexDisabled, time, timeZone, localAgeMs, localBytes, rateLimit, rateShares };
  return 'config' in command
    ? { ...command, config: changedConfig(command.config, change) }
    : { ...command, ...change };
}
