/**
 * Turns syslog messages into records. A body holds the messages that the listener has gathered from all senders, with
 * one entry per message:
 *
 *     length of the message (4 bytes) | missing bytes (4) | unfinished (1) | length of the peer (1) | peer | message
 */
import { parseErrorKey } from '../../../lib/base/marks.js';
import { assert } from '../../../lib/base/assert.js';
import { LogClock } from '../../../lib/parsers/common/log-clock.js';
import { senderTextMarkOf } from '../../../lib/parsers/common/valid-text.js';
import { syslogAttributesOf, parseSyslog } from '../../../lib/parsers/syslog/parser.js';
import { absurdity, type SyslogContext } from '../../../lib/parsers/syslog/time.js';
import { findTimeZone, type TimeZone } from '../../../lib/parsers/time/time-zone.js';
import { fieldOverheadBytes, fieldsFit, markUnparsed, writeFittingValue } from '../common/fitting.js';
import type { Format } from '../../ingest/format.js';
import type { EncodedLabelSet } from '../../ingest/label-sets.js';
import type { MessageOutput } from '../common/fitting.js';

export interface SyslogEntry {
  readonly message: Buffer;
  readonly missingBytes: number;
  /** The connection was cut before the end of the line. */
  readonly isUnfinished?: boolean;
  /** The sender's IP address. */
  readonly peer: string;
}

const headerBytes = 10;
export const entryOverheadBytesMax = headerBytes + 255;

export const entryBytes = ({ message, peer }: SyslogEntry): number => headerBytes + peer.length + message.length;

/** Returns the offset after the entry. */
export function writeSyslogEntry(
  { message, missingBytes, isUnfinished, peer }: SyslogEntry,
  body: Buffer,
  at: number,
): number {
  body.writeUInt32LE(message.length, at);
  body.writeUInt32LE(Math.min(missingBytes, 0xffff_ffff), at + 4);
  body[at + 8] = isUnfinished ? 1 : 0;
  body[at + 9] = peer.length;
  const start = at + headerBytes + body.write(peer, at + headerBytes, 'latin1');
  body.set(message, start);
  return start + message.length;
}

/** A zone caches its offsets, so it is kept between bodies. */
const zones = new Map<string, TimeZone>();

export const syslogFormat: Format<{ readonly timeZone: string; readonly nowMs: number }, MessageOutput> = {
  name: 'syslog',
  decode(body, out, { timeZone, nowMs }) {
    const zone = zones.get(timeZone) ?? findTimeZone(timeZone);
    assert(zone !== undefined, () => `the time zone ${timeZone} was not checked`);
    zones.set(timeZone, zone);
    const clock = new LogClock(zone, nowMs);
    clock.isLive = true;
    const writer = new MessageWriter(out, { clock });
    for (let at = 0, end; at < body.length; at = end) {
      const start = at + headerBytes + body.readUInt8(at + 9);
      end = start + body.readUInt32LE(at);
      const peer = body.toString('latin1', at + headerBytes, start);
      const missingBytes = body.readUInt32LE(at + 4);
      writer.write({ message: body.subarray(start, end), missingBytes, isUnfinished: body[at + 8] === 1, peer });
    }
  },
};

type Pair = readonly [string, string];

const unfinishedMark: Pair = ['unfinished', 'true'];
/** The space for `parse_error` on a message that is stored whole. */
const wholeMarkBytes = 48;

class MessageWriter {
  readonly #out: MessageOutput;
  readonly #context: SyslogContext;
  /** The key is the host and the app, joined by a space. An app's name contains no space. */
  readonly #sources = new Map<string, EncodedLabelSet>();

  constructor(out: MessageOutput, context: SyslogContext) {
    this.#out = out;
    this.#context = context;
  }

  write(entry: SyslogEntry): void {
    const out = this.#out;
    // The messages come from many senders, so their order says nothing about a repeated hour.
    this.#context.clock.memory = undefined;
    const parsed = parseSyslog(entry.message, this.#context);
    if (
      parsed === undefined ||
      (parsed.priority === undefined && parsed.header === 'none' && parsed.host === undefined)
    )
      return this.#writeWhole(entry, 'not syslog');
    const labels = this.#labels(parsed.host ?? entry.peer, parsed.app);
    const attributes = syslogAttributesOf(parsed);
    const absurd = absurdity(parsed.timeNanos, this.#context.clock.nowMs);
    const unparsed =
      parsed.header === 'none' ? 'no header' : parsed.isStructuredDataInvalid ? 'structured data' : undefined;
    // A cut may have split a character.
    const isWhole = entry.missingBytes === 0 && !entry.isUnfinished;
    const misencoded = isWhole ? senderTextMarkOf(entry.message) : undefined;
    const problem = absurd ?? parsed.doubt ?? unparsed ?? misencoded;
    if (unparsed !== undefined) attributes.push(['unparsed', unparsed]);
    if (problem !== undefined) attributes.push([parseErrorKey, problem]);
    if (entry.isUnfinished) attributes.push(unfinishedMark);
    let fieldBytes = labels.encoded.length;
    for (const [key, value] of attributes) fieldBytes += Buffer.byteLength(key + value) + fieldOverheadBytes;
    if (!fieldsFit(out, labels.count + attributes.length, fieldBytes))
      return this.#writeWhole(entry, 'too many fields');
    out.begin();
    // Without a priority the message may be any program's line, so nothing is taken out of it.
    const text = parsed.priority === undefined ? entry.message : entry.message.subarray(parsed.textStart);
    writeFittingValue(out, text, fieldBytes, entry.missingBytes);
    if (parsed.timeNanos !== undefined && (absurd === undefined || parsed.statesYear)) out.timestamp(parsed.timeNanos);
    for (const [key, value] of attributes) out.attribute(key, value);
    // A mere doubt stays out of an agent's ledger: all of the message was read.
    const unread = unparsed ?? absurd;
    if (unread !== undefined) out.onUnparsed?.(unread, unparsed === undefined ? 'time' : 'syntax');
    out.end(labels);
  }

  #writeWhole({ message, missingBytes, isUnfinished, peer }: SyslogEntry, why: string): void {
    const labels = this.#labels(peer, undefined);
    this.#out.begin();
    writeFittingValue(this.#out, message, labels.encoded.length + wholeMarkBytes, missingBytes);
    markUnparsed(this.#out, why);
    this.#out.attribute(parseErrorKey, why);
    if (isUnfinished) this.#out.attribute(...unfinishedMark);
    this.#out.end(labels);
  }

  #labels(host: string, app: string | undefined): EncodedLabelSet {
    const key = `${host} ${app ?? ''}`;
    let labels = this.#sources.get(key);
    if (labels === undefined) {
      labels = this.#out.labels(Object.entries(app === undefined ? { host } : { host, app }));
      this.#sources.set(key, labels);
    }
    return labels;
  }
}
