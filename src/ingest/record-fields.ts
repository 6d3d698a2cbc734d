/** The encoding of an attribute. */
import { attributeKeyTag, attributeTag, attributeValueTag } from '../base/records/tags.js';
import { fieldBytes, fieldHeadBytesMax } from '../base/byte-buffer.js';
import type { ByteBuffer } from '../base/byte-buffer.js';

/** Makes room for an attribute and writes it up to its key. The key, the head of the value and the value are to follow. */
export function beginAttribute(out: ByteBuffer, keyBytes: number, valueBytes: number): void {
  out.reserve(3 * fieldHeadBytesMax + keyBytes + valueBytes);
  out.head(attributeTag, fieldBytes(keyBytes) + fieldBytes(valueBytes));
  out.head(attributeKeyTag, keyBytes);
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
  out.head(attributeValueTag, valueBytes);
  out.text(value, valueBytes);
}
