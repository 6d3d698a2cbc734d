/** Kafka's configs of tiered storage, and the local limits that they stand for. */
import {
  isTiered,
  localLimitNames,
  mapSettings,
  type LocalLimitSettings,
} from '../../../../lib/base/topic-settings.js';
import type { Configuration } from '../../../../server/config/index.js';

export const switchName = 'remote.storage.enable';

/** Kafka's value for a local limit that equals the retention. */
export const asRetention = -2;

/** This age stands for the switch without a limit, because a topic stores only limits. No history gets this old. */
const centuryMs = 36_500 * 86_400_000;

export const noLimits: LocalLimitSettings = mapSettings(localLimitNames, () => 0);

/** Returns 0 if there is no limit. */
export function shownLimit(limits: LocalLimitSettings, field: keyof LocalLimitSettings): number {
  return field === 'localAgeMs' && limits[field] === centuryMs ? 0 : (limits[field] ?? 0);
}

/**
 * Applies `remote.storage.enable` to the limits that a request names, and returns the resulting change.
 *
 * @param value the switch's value; null if the request deletes it, and undefined if it does not name it
 * @param present the limits that hold where the request names none
 */
export function switched(
  value: string | null | undefined,
  named: LocalLimitSettings,
  present: LocalLimitSettings,
): LocalLimitSettings {
  if (value === undefined) return named;
  if (!isOn(value)) return noLimits;
  return isTiered({ ...present, ...named }) ? named : { ...named, localAgeMs: centuryMs };
}

export const isOn = (value: string | null | undefined): boolean => value?.toLowerCase() === 'true';

/** Without a repository, the configs of tiered storage are only stored. Refusing them would keep MirrorMaker from copying a topic. */
export const hasRepository = ({ snapshots }: Configuration): boolean => snapshots.repository !== '';
