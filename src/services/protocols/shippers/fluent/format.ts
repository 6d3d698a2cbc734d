/**
 * Turns whole messages of Fluent Forward into records. Each of these forms may end with a map of options:
 *
 *     [tag, time, record]
 *     [tag, [entry, ...]]      an entry is [time, record], or [[time, metadata], record]
 *     [tag, bytes]             entries one after the other, in gzip if the options say so
 */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { decompressBody } from '../../../ingest/content-encoding.js';
import { bodyTooLarge } from '../../../ingest/errors.js';
import { EntryWriter } from './entry-writer.js';
import { writeJsonMessages } from './json-messages.js';
import { LineParts, partIdKey, type OpenLine } from './line-parts.js';
import { maskedCopyOf } from './masked-copy.js';
import { Kind, PackReader } from './message-pack.js';
import type { Format } from '../../../ingest/format.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';

export interface ForwardOptions {
  /** The parts of a line are joined up to this size. */
  readonly lineBytesMax: number;
  /** No further parts will come, so unfinished lines are stored. */
  readonly isFinal: boolean;
  /** Parts in the body have been acknowledged before, so their lines need a file even if no message asks for a response. */
  readonly hasFiles?: boolean;
  /** From `start` on the messages are JSON, and end at these offsets from there. */
  readonly json?: { readonly start: number; readonly ends: readonly number[] } | undefined;
}

export interface ForwardReport {
  /** The messages have asked for these responses, which are in Latin-1. */
  readonly acks: string;
  /** These parts are not stored. */
  readonly openLines: readonly OpenLine[];
}

/** The response is a map of one pair, with the key `ack`. */
const ackHead = '\x81\xa3ack';

export const fluentFormat: Format<ForwardOptions, RecordWriter, ForwardReport> = {
  name: 'fluent',
  decode(body, out, { lineBytesMax, isFinal, hasFiles, json }) {
    const entries = new EntryWriter(out);
    const parts = new LineParts(lineBytesMax, (line) => entries.writeLine(line));
    // One search of the bytes costs less than a look at each entry, and few bodies have parts.
    const watchForParts = (bytes: Buffer): void =>
      void (entries.parts ??= bytes.includes(partIdKey) ? parts : undefined);
    watchForParts(body);
    const messages = new MessageWriter(out, entries, watchForParts);
    for (const reader = new PackReader(body.subarray(0, json?.start)); !reader.isAtEnd;) messages.write(reader);
    const acks = json ? writeJsonMessages(body.subarray(json.start), json.ends, entries) : messages.acks;
    if (isFinal) parts.flush();
    const needsFiles = hasFiles === true || acks !== '';
    return { acks, openLines: parts.openLines(needsFiles ? (line) => maskedCopyOf(line, out) : undefined) };
  },
};

interface MessageOptions {
  compressed?: string | undefined;
  /** Fluent Bit also forwards metrics and traces. */
  isOtherSignal?: boolean;
}

class MessageWriter {
  acks = '';
  readonly #out: RecordWriter;
  readonly #entries: EntryWriter;
  readonly #onInflated: (content: Buffer) => void;
  #inflatedBytes = 0;

  constructor(out: RecordWriter, entries: EntryWriter, onInflated: (content: Buffer) => void) {
    this.#out = out;
    this.#entries = entries;
    this.#onInflated = onInflated;
  }

  write(reader: PackReader): void {
    const start = reader.position;
    const kind = reader.next();
    // A nil is a heartbeat.
    if (kind === Kind.nil) return;
    const count = kind === Kind.array ? reader.length : 0;
    const tag = count < 2 ? undefined : reader.nextBytes();
    const form = reader.peek();
    const used = form === Kind.array || form === Kind.bytes ? 2 : 3;
    if (tag === undefined || count < used) {
      this.#entries.setTag(undefined);
      return this.#entries.keep(reader, start, 1, 'expected a message of Fluent Forward: a tag and its events');
    }
    this.#entries.setTag(tag);
    const packed = form === Kind.bytes ? reader.nextBytes() : undefined;
    if (form === Kind.array) this.#entries.writeArray(reader);
    else if (packed === undefined) this.#entries.writePair(reader);
    const options = this.#readOptions(reader, count - used);
    if (packed !== undefined) this.#writePacked(packed, options);
  }

  /** Reads the last `count` values of a message. */
  #readOptions(reader: PackReader, count: number): MessageOptions {
    const options: MessageOptions = {};
    const hasMap = count > 0 && reader.peek() === Kind.map && reader.next() === Kind.map;
    for (let left = hasMap ? reader.length : 0; left > 0; left -= 1) {
      const key = reader.nextBytes()?.toString('latin1', 0, 20);
      const start = reader.position;
      const kind = reader.peek();
      const value = reader.nextBytes();
      if (reader.position === start) break;
      if (key === 'chunk' && kind !== Kind.nil)
        this.acks += ackHead + reader.bytes.toString('latin1', start, reader.position);
      else if (key === 'compressed') options.compressed = value?.toString('latin1', 0, 20);
      else if (key === 'fluent_signal') options.isOtherSignal = kind === Kind.number && Number(reader.number()) !== 0;
    }
    reader.skip(hasMap ? count - 1 : count);
    return options;
  }

  #writePacked(packed: Buffer, { compressed = 'text', isOtherSignal }: MessageOptions): void {
    if (isOtherSignal) return this.#out.reject('INVALID_ARGUMENT', 'it has metrics or traces; send only logs');
    if (compressed !== 'text' && compressed !== 'gzip')
      throw new LogboomError(
        'CODEC_NOT_SUPPORTED',
        `events are compressed with ${JSON.stringify(compressed)}: use gzip`,
      );
    const content = compressed === 'gzip' ? this.#gunzip(packed) : packed;
    if (content !== undefined) this.#entries.write(new PackReader(content), Infinity);
  }

  #gunzip(packed: Buffer): Buffer | undefined {
    const { bodyBytes } = this.#out.limits;
    try {
      const content = decompressBody(packed, ['gzip'], bodyBytes, () => undefined);
      this.#inflatedBytes += content.length;
      if (this.#inflatedBytes > bodyBytes) throw bodyTooLarge(bodyBytes, 'decompressed ');
      this.#onInflated(content);
      return content;
    } catch (error) {
      if (!isLogboomError(error, 'INVALID_ARGUMENT')) throw error;
      // Without an acknowledgement, the sender would repeat the damaged chunk for ever.
      this.#entries.keepText(packed, error.message);
      return undefined;
    }
  }
}
