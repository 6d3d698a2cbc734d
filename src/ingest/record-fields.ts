/** The tags of RecordSet and its parts (proto/logboom/v1/streams.proto), and the encoding of an attribute. */
import { fieldBytes, fieldHeadBytesMax } from './byte-buffer.js';
import type { ByteBuffer } from './byte-buffer.js';

export const tags = {
  record: 0x0a,
  labelSet: 0x12,
  value: 0x0a,
  timestamp: 0x10,
  /** Of a record, and of a label set. */
  attribute: 0x1a,
  labelSetNumber: 0x20,
  attributeKey: 0x0a,
  attributeValue: 0x12,
} as const;

/** Makes room for an attribute and writes it up to its key. The key, the head of the value and the value are to follow. */
export function beginAttribute(out: ByteBuffer, keyBytes: number, valueBytes: number): void {
  out.reserve(3 * fieldHeadBytesMax + keyBytes + valueBytes);
  out.head(tags.attribute, fieldBytes(keyBytes) + fieldBytes(valueBytes));
  out.head(tags.attributeKey, keyBytes);
}

export function writeAttribute(
  out: ByteBuffer,
  key: string,
  keyBytes: number,
  value: string,
  valueBytes: number,
): void {
  beginAttribute(out, keyBytes, valueBytes);
  out.text(key, keyBytes);
  out.head(tags.attributeValue, valueBytes);
  out.text(value, valueBytes);
}
