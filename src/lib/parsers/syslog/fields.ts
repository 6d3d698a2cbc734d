/** Parses the lines of the files that syslog daemons write. */
import { fieldKey, type FieldParser } from '../common/fields.js';
import { LogClock } from '../common/log-clock.js';
import { syslogAttributesOf, parseSyslog } from './parser.js';
import { absurdity } from './time.js';

// The label `host` names the machine that has the file, which may collect for others.
const timeKey = fieldKey('time');
const hostKey = fieldKey('hostname');
const appKey = fieldKey('app');
const usualKeys = new Map(['level', 'facility', 'procid', 'msgid'].map((name) => [name, fieldKey(name)]));

/** The field `time` is in UTC and has its year, whatever the line leaves out. */
export function syslogFields(): FieldParser {
  return (bytes, start, end, fields, clock = new LogClock(undefined, Date.now())) => {
    const message = parseSyslog(bytes.subarray(start, end), { clock, isFromFile: true });
    if (message === undefined) return 'the line has no syslog header';
    const { timeNanos, host, app } = message;
    const absurd = absurdity(timeNanos, clock.nowMs);
    if (timeNanos !== undefined && absurd === undefined) fields.addText(timeKey, formatTime(timeNanos));
    if (host !== undefined) fields.addText(hostKey, host);
    if (app !== undefined) fields.addText(appKey, app);
    for (const [name, value] of syslogAttributesOf(message))
      fields.addText(usualKeys.get(name) ?? fieldKey(name), value);
    if (message.header === 'none') return absurd ?? 'the line has no syslog header';
    return absurd ?? message.doubt ?? (message.isStructuredDataInvalid ? 'the structured data is invalid' : undefined);
  };
}

function formatTime(nanos: bigint): string {
  const seconds = new Date(Number(nanos / 1_000_000n)).toISOString().slice(0, 19);
  const fraction = String(nanos % 1_000_000_000n).padStart(9, '0');
  return `${seconds}${`.${fraction}`.replace(/\.?0+$/, '')}Z`;
}
