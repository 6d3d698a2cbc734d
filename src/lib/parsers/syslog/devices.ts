/** Finds the host and the time of messages that have the header of neither RFC. */
import { TextCursor, headerFieldOf } from './cursor.js';
import { readSyslogTime, type SyslogContext } from './time.js';
import { TimeParser } from '../time/time.js';

interface Origin {
  /** `none` means that a part is missing, or the message may name it in a way that is not known here. */
  readonly header: 'device' | 'none';
  readonly host: string | undefined;
  readonly timeNanos?: bigint | undefined;
  readonly doubt?: string | undefined;
}

/** Devices name themselves early. The limit bounds the time that a message costs. */
const searchedBytesMax = 4096;
const prefixFieldsMax = 6;
const prefixFieldPattern = /(?:\w+\/[\w/]+:|([^ ]{0,255}?)(?: ?: +| (?=%|\w+\/\d))|:)/y;
const messageIdPattern = /:? ?(?:[^ ]+: )?%[\w-]{1,64}-\d-\w+ ?:/y;
/** Matches counters, uptimes such as `3w2d` and `00:01:02`, the names of tasks, and addresses that are not set. */
const notHostPattern = /^(?:\d*|(?:\d+[ywdh]){2}|\d+:\d\d:[\d.]+|\*.*|0\.0\.0\.0|::)$/;
const epochHeaderPattern = /(?:1 )?(\d{1,10}\.\d{6,9}) ([\w.-]{1,255}) /y;
const pairPattern = /([\w.-]+)=(?:"((?:\\.|[^\\"])*)"|([^ ,]*))[ ,]*/y;
const epochs = new TimeParser();

export function findOrigin(text: string, start: number, context: SyslogContext): Origin | undefined {
  const head = text.slice(start, start + searchedBytesMax);
  return (
    fromEpoch(head, context) ?? fromEventFormat(head, context) ?? fromPairs(head, context) ?? fromPrefix(head, context)
  );
}

/** Cisco's systems put counters, the host and a card before the time, each optional and each with a colon. */
function fromPrefix(text: string, context: SyslogContext): Origin | undefined {
  const cursor = new TextCursor(text);
  let host: string | undefined;
  for (let fields = 0; fields <= prefixFieldsMax; fields += 1) {
    const time = readSyslogTime(text, cursor.at, context, 'any');
    if (time !== undefined) {
      cursor.at = time.end;
      // An application may begin its text with a word, a colon and a time too. Debug output has a counter and no message id.
      if (!cursor.sees(messageIdPattern) && !(/^\d+: /.test(text) && cursor.sees(/ ?:/y))) return undefined;
      return { header: 'device', host, timeNanos: time.nanos, doubt: time.doubt };
    }
    if (text[cursor.at] === '%') return cursor.sees(messageIdPattern) ? { header: 'none', host } : undefined;
    const field = cursor.take(prefixFieldPattern);
    if (field === undefined) break;
    if (!notHostPattern.test(field[1] ?? '')) host ??= headerFieldOf(field[1]);
  }
  return undefined;
}

/** Meraki writes the version of RFC 5424, seconds since 1970, and the host. */
function fromEpoch(text: string, context: SyslogContext): Origin | undefined {
  const match = new TextCursor(text).take(epochHeaderPattern);
  return match && /^1 |^\d{10}\.\d{9}/.test(text) ? originOf(match[2], match[1], context) : undefined;
}

/**
 * Reads the formats of FortiGate, Sophos and SonicWall. Keys such as `host` and `hostname` are left alone: they name
 * the other side of the traffic.
 */
function fromPairs(text: string, context: SyslogContext): Origin | undefined {
  const cursor = new TextCursor(text);
  const pairs = new Map<string | undefined, string | undefined>();
  for (let pair; (pair = cursor.take(pairPattern)) !== undefined;)
    if (!pairs.has(pair[1])) pairs.set(pair[1], pair[2] ?? pair[3]);
  if (pairs.size < 2) return undefined;
  const host = pairs.get('devname') ?? pairs.get('device_name') ?? (pairs.has('sn') ? pairs.get('fw') : undefined);
  const zone = pairs.get('tz') ?? pairs.get('timezone');
  const written = pairs.has('date')
    ? `${pairs.get('date')} ${pairs.get('time')}${zone ? ` ${zone}` : ''}`
    : (pairs.get('timestamp') ?? pairs.get('time'));
  return originOf(host, pairs.get('eventtime') ?? written, context);
}

/** Reads CEF and LEEF, whose values have no quotes and extend to the next key. */
function fromEventFormat(text: string, context: SyslogContext): Origin | undefined {
  const start = /^(?:([\w.-]{1,255}) )?(?:CEF|LEEF): ?[\d.]+\|/.exec(text);
  if (start === null) return undefined;
  const host = /[| \t^]dvchost=([\w.-]+)/.exec(text) ?? /[| \t^]dvc=([\w.:]+)/.exec(text);
  const time = /[| \t^](?:rt|devTime)=([^=]{1,64}?) *(?:[| \t^][\w.]+=|$)/.exec(text);
  return originOf(start[1] ?? host?.[1], time?.[1], context);
}

function originOf(name: string | undefined, written = '', context: SyslogContext): Origin {
  const host = headerFieldOf(name?.slice(0, 255));
  const header = host === undefined ? 'none' : 'device';
  if (/^\d{10}[\d.]*$/.test(written) && epochs.parse(Buffer.from(written)))
    return { header, host, timeNanos: epochs.nanos };
  const time = readSyslogTime(written, 0, context, 'any');
  return time?.end === written.length
    ? { header, host, timeNanos: time.nanos, doubt: time.doubt }
    : { header: 'none', host };
}
