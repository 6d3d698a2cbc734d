/** Checks a topic's setting for event times. */
import { LogboomError } from '../../../lib/base/errors.js';
import { requireSettingLevel } from '../../../lib/base/topic-settings.js';
import { timeModes } from '../../../lib/parsers/event-time/finder.js';
import { findTimeZone } from '../../../lib/parsers/time/time-zone.js';
import type { ConfigChange } from '../../../core/streams/index.js';

/**
 * The node that takes the request checks it, because a leader of an older release would ignore the setting.
 *
 * @throws LogboomError INVALID_ARGUMENT, FEATURE_LEVEL_UNSUPPORTED
 */
export function requireTimeSetting(change: ConfigChange | undefined, featureLevel: number): void {
  const { time, timeZone } = change ?? {};
  if (time && !timeModes.some((mode) => mode === time))
    throw invalid('time', time, `give one of ${timeModes.join(', ')}, or an empty text for none`);
  // Nodes and senders would each mean another zone by `local`.
  if (timeZone && (timeZone === 'local' || findTimeZone(timeZone) === undefined))
    throw invalid('time_zone', timeZone, 'give a name such as Europe/Berlin, or an offset such as +05:30');
  if ((time ?? timeZone) !== undefined) requireSettingLevel('time', featureLevel);
}

function invalid(field: string, value: string, advice: string): LogboomError {
  const message = `A topic's ${field} cannot be ${JSON.stringify(value.slice(0, 80))}: ${advice}.`;
  return new LogboomError('INVALID_ARGUMENT', message, { facts: { field } });
}
