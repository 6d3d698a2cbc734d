/** Helpers for the stream configuration in the commands that create and update streams and shards. */
import { requireFeatureLevel, secondFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import type { StreamConfig } from '../common/types.js';
import type { ConfigChange, StreamsCommand } from './commands.js';

/** Leaves out the optional fields that are off or empty, to match a configuration that was loaded from the store. */
export function changedConfig(config: StreamConfig, change: ConfigChange): StreamConfig {
  const indexDisabled = change.indexDisabled ?? config.indexDisabled;
  const { time = config.time, timeZone = config.timeZone } = change;
  const { localAgeMs = config.localAgeMs, localBytes = config.localBytes } = change;
  const { rateLimit = config.rateLimit, rateShares = config.rateShares } = change;
  return {
    retentionAgeMs: change.retentionAgeMs ?? config.retentionAgeMs,
    retentionBytes: change.retentionBytes ?? config.retentionBytes,
    ...(indexDisabled === true && { indexDisabled }),
    ...(time && { time }),
    ...(timeZone && { timeZone }),
    ...(localAgeMs && { localAgeMs }),
    ...(localBytes && { localBytes }),
    ...(rateLimit && { rateLimit, ...(rateShares && { rateShares }) }),
  };
}

export function isSameConfig(left: StreamConfig, right: StreamConfig): boolean {
  return (
    left.retentionAgeMs === right.retentionAgeMs &&
    left.retentionBytes === right.retentionBytes &&
    (left.indexDisabled ?? false) === (right.indexDisabled ?? false) &&
    (left.time ?? '') === (right.time ?? '') &&
    (left.timeZone ?? '') === (right.timeZone ?? '') &&
    (left.localAgeMs ?? 0) === (right.localAgeMs ?? 0) &&
    (left.localBytes ?? 0) === (right.localBytes ?? 0) &&
    isSameRateLimit(left, right)
  );
}

const isSameRateLimit = (left: StreamConfig, right: StreamConfig): boolean =>
  (left.rateLimit ?? 0) === (right.rateLimit ?? 0) && (left.rateShares ?? 0) === (right.rateShares ?? 0);

/**
 * Encodes the last fields of a header: the switch of the index, the time setting, the local limits, and the rate limit. A command ends behind the
 * last that it uses, so that it is written as at the lowest feature level that can hold it.
 *
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED
 */
export function encodeOptionalConfig(command: StreamsCommand, level: number): readonly HeaderField[] {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return [];
  const change = 'config' in command ? changedConfig(command.config, {}) : command;
  const { indexDisabled, time, timeZone, localAgeMs, localBytes, rateLimit, rateShares } = change;
  const fields = [indexDisabled, time, timeZone, localAgeMs, localBytes, rateLimit, rateShares].map(
    (field) => field ?? null,
  );
  if (rateLimit !== undefined) {
    requireRateLimitLevel(level);
    return fields;
  }
  if ((localAgeMs ?? localBytes) !== undefined) {
    requireLocalLimitsLevel(level);
    return fields.slice(0, 5);
  }
  if ((time ?? timeZone) !== undefined) {
    requireTimeSettingLevel(level);
    return fields.slice(0, 3);
  }
  if (indexDisabled === undefined) return [];
  requireIndexSwitchLevel(level);
  return [indexDisabled];
}

/** @param command as decoded from the fields before the optional ones */
export function withOptionalConfig(command: StreamsCommand, header: HeaderReader): StreamsCommand {
  if (!('config' in command) && command.type !== 'update-stream' && command.type !== 'update-shard') return command;
  if (header.isAtEnd) return command;
  const change = {
    indexDisabled: header.optionalBoolean(),
    ...decodeTimeSetting(header),
    ...decodeLocalLimits(header),
    ...decodeRateLimit(header),
  };
  return 'config' in command
    ? { ...command, config: changedConfig(command.config, change) }
    : { ...command, ...change };
}

function decodeTimeSetting(header: HeaderReader): ConfigChange {
  return header.isAtEnd ? {} : { time: header.optionalText(), timeZone: header.optionalText() };
}

function decodeLocalLimits(header: HeaderReader): ConfigChange {
  return header.isAtEnd ? {} : { localAgeMs: header.optionalInteger(), localBytes: header.optionalInteger() };
}

function decodeRateLimit(header: HeaderReader): ConfigChange {
  return header.isAtEnd ? {} : { rateLimit: header.optionalInteger(), rateShares: header.optionalInteger() };
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireRateLimitLevel(level: number): void {
  requireFeatureLevel("a topic's rate limit", thirdFeatureLevel, level);
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireLocalLimitsLevel(level: number): void {
  requireFeatureLevel('a limit of local history', thirdFeatureLevel, level);
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireIndexSwitchLevel(level: number): void {
  requireFeatureLevel('switching the search index off', secondFeatureLevel, level);
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireTimeSettingLevel(level: number): void {
  requireFeatureLevel("a topic's time setting", thirdFeatureLevel, level);
}
