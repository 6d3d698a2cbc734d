/** Reads and writes the sources of a ListSourcesResponse without decoding their labels. */
import { asBuffer, ByteBuffer, fieldBytes, fieldHeadBytesMax, utf8Bytes } from '../../../lib/base/byte-buffer.js';
import { ProtobufReader } from '../../../lib/base/protobuf.js';
import { varintBytes } from '../../../lib/base/varint.js';

/** The labels are the Source's own fields in `message[start, end)`, which a `LabelCursor` reads. */
export interface EncodedSource {
  readonly message: Buffer;
  readonly start: number;
  readonly end: number;
  records: number;
  bytes: number;
}

export interface EncodedSources {
  readonly sources: EncodedSource[];
  readonly names: string[];
  isTruncated: boolean;
}

/** The tag of a label in a Source. */
export const labelTag = 0x0a;
const tags = { source: 0x0a, name: 0x12, truncated: 0x18, records: 0x10, bytes: 0x18 };

/** Returns the items of all the responses, one after another. @throws ProtobufError */
export function readSources(responses: readonly Uint8Array[]): EncodedSources {
  const list: EncodedSources = { sources: [], names: [], isTruncated: false };
  for (const message of responses.map(asBuffer)) {
    for (const reader = new ProtobufReader(message); reader.next();) {
      if (reader.field === 1) list.sources.push(readSource(message, reader.message()));
      else if (reader.field === 2) list.names.push(message.toString('utf8', reader.range(), reader.position));
      else if (reader.field === 3) list.isTruncated = reader.bool() || list.isTruncated;
      else reader.skip();
    }
  }
  return list;
}

function readSource(message: Buffer, reader: ProtobufReader): EncodedSource {
  const source = { message, start: reader.position, end: reader.position, records: 0, bytes: 0 };
  while (reader.next()) {
    if (reader.field === 2) source.records = reader.uint64();
    else if (reader.field === 3) source.bytes = reader.uint64();
    else {
      reader.skip();
      if (reader.field === 1) source.end = reader.position;
    }
  }
  return source;
}

/** A cursor over the labels of a source. Each label has a name and then a value, neither of which is empty. */
export class LabelCursor {
  nameStart = 0;
  nameEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  readonly #reader: ProtobufReader;

  constructor({ message, start, end }: EncodedSource) {
    this.#reader = new ProtobufReader(message, start, end);
  }

  /** @throws ProtobufError */
  next(): boolean {
    const reader = this.#reader;
    if (!reader.next()) return false;
    // The label's own two fields follow its length.
    reader.position = reader.range();
    reader.next();
    this.nameStart = reader.range();
    this.nameEnd = reader.position;
    reader.next();
    this.valueStart = reader.range();
    this.valueEnd = reader.position;
    return true;
  }
}

export class SourcesWriter {
  readonly #out = new ByteBuffer(1024);

  /** @param write writes the labels, which have `labelBytes` */
  source(labelBytes: number, records: number, bytes: number, write: (out: ByteBuffer) => void): void {
    const out = this.#out;
    const length = labelBytes + 1 + varintBytes(records) + (bytes > 0 ? 1 + varintBytes(bytes) : 0);
    out.reserve(fieldHeadBytesMax + length);
    out.head(tags.source, length);
    write(out);
    out.head(tags.records, records);
    if (bytes > 0) out.head(tags.bytes, bytes);
  }

  finish(names: readonly string[], isTruncated: boolean): Uint8Array {
    const out = this.#out;
    for (const name of names) {
      const length = utf8Bytes(name);
      out.reserve(fieldBytes(length));
      out.head(tags.name, length);
      out.text(name, length);
    }
    out.reserve(2);
    if (isTruncated) out.head(tags.truncated, 1);
    return out.written;
  }
}
