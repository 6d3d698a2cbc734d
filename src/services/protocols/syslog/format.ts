/**
 * Turns syslog messages into records. A body is what the listener has gathered from all senders, one entry a message:
 *
 *     length of the message (4 bytes) | missing bytes (4) | unfinished (1) | length of the peer (1) | peer | message
 */
import { assert } from '../../../lib/base/assert.js';
import { facilityNames, parseSyslog, severityNames } from '../../../lib/parsers/syslog.js';
import { findTimeZone } from '../../../lib/parsers/time-zone.js';
import { fieldOverheadBytes, fieldsFit, markUnparsed, writeFittingValue } from '../common/fitting.js';
import type { Format } from '../../ingest/format.js';
import type { LabelSet } from '../../ingest/label-sets.js';
import type { MessageOutput } from '../common/fitting.js';
import type { SyslogContext, SyslogMessage } from '../../../lib/parsers/syslog.js';
import type { TimeZone } from '../../../lib/parsers/time-zone.js';

export interface Entry {
  readonly message: Buffer;
  readonly missingBytes: number;
  /** The connection was cut before the end of the line. */
  readonly isUnfinished?: boolean;
  /** The sender's IP address. */
  readonly peer: string;
}

const headerBytes = 10;
export const entryOverheadBytesMax = headerBytes + 255;

export const entryBytes = ({ message, peer }: Entry): number => headerBytes + peer.length + message.length;

/** Answers the end of the entry. */
export function writeEntry({ message, missingBytes, isUnfinished, peer }: Entry, body: Buffer, at: number): number {
  body.writeUInt32LE(message.length, at);
  body.writeUInt32LE(Math.min(missingBytes, 0xffff_ffff), at + 4);
  body[at + 8] = isUnfinished ? 1 : 0;
  body[at + 9] = peer.length;
  const start = at + headerBytes + body.write(peer, at + headerBytes, 'latin1');
  body.set(message, start);
  return start + message.length;
}

/** A zone remembers its offsets, so it is kept between bodies. */
const zones = new Map<string, TimeZone>();

export const syslogFormat: Format<{ readonly timeZone: string; readonly nowMs: number }, MessageOutput> = {
  name: 'syslog',
  decode(body, out, { timeZone, nowMs }) {
    const zone = zones.get(timeZone) ?? findTimeZone(timeZone);
    assert(zone !== undefined, () => `the time zone ${timeZone} was not checked`);
    zones.set(timeZone, zone);
    const writer = new MessageWriter(out, { nowMs, zone });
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

class MessageWriter {
  readonly #out: MessageOutput;
  readonly #context: SyslogContext;
  /** By host and app, neither of which has a space. */
  readonly #sources = new Map<string, LabelSet>();

  constructor(out: MessageOutput, context: SyslogContext) {
    this.#out = out;
    this.#context = context;
  }

  write(entry: Entry): void {
    const out = this.#out;
    const parsed = parseSyslog(entry.message, this.#context);
    if (parsed?.priority === undefined) return this.#writeWhole(entry, 'not syslog');
    const labels = this.#labels(parsed.host ?? entry.peer, parsed.app);
    const attributes = attributesOf(parsed, parsed.priority);
    if (entry.isUnfinished) attributes.push(unfinishedMark);
    let fieldBytes = labels.encoded.length;
    for (const [key, value] of attributes) fieldBytes += Buffer.byteLength(key + value) + fieldOverheadBytes;
    if (!fieldsFit(out, labels.count + attributes.length, fieldBytes))
      return this.#writeWhole(entry, 'too many fields');
    out.begin();
    writeFittingValue(out, entry.message.subarray(parsed.textStart), fieldBytes, entry.missingBytes);
    if (parsed.timeNanos !== undefined) out.timestamp(parsed.timeNanos);
    for (const [key, value] of attributes) {
      if (key === 'unparsed') markUnparsed(out, value);
      else out.attribute(key, value);
    }
    out.end(labels);
  }

  #writeWhole({ message, missingBytes, isUnfinished, peer }: Entry, why: string): void {
    const labels = this.#labels(peer, undefined);
    this.#out.begin();
    writeFittingValue(this.#out, message, labels.encoded.length, missingBytes);
    markUnparsed(this.#out, why);
    if (isUnfinished) this.#out.attribute(...unfinishedMark);
    this.#out.end(labels);
  }

  #labels(host: string, app: string | undefined): LabelSet {
    const key = `${host} ${app ?? ''}`;
    let labels = this.#sources.get(key);
    if (labels === undefined) {
      labels = this.#out.labels(Object.entries(app === undefined ? { host } : { host, app }));
      this.#sources.set(key, labels);
    }
    return labels;
  }
}

function attributesOf(message: SyslogMessage, priority: number): Pair[] {
  const { header, procId, msgId, structuredData = [], isStructuredDataInvalid } = message;
  const attributes: Pair[] = [
    ['level', severityNames[priority & 7] ?? ''],
    ['facility', facilityNames[priority >> 3] ?? ''],
  ];
  if (procId !== undefined) attributes.push(['procid', procId]);
  if (msgId !== undefined) attributes.push(['msgid', msgId]);
  if (header === 'none') attributes.push(['unparsed', 'no header']);
  if (isStructuredDataInvalid) attributes.push(['unparsed', 'structured data']);
  // The prefix keeps an element from posing as one of the fields above.
  for (const [key, value] of structuredData) attributes.push([`sd.${key}`, value]);
  return attributes;
}
