import { ProtobufError, readVarint32, skipValue, skipVarint } from '../base/protobuf.js';

/**
 * Steps through protobuf fields as strictly as `ProtobufReader`, but needs no object for a nested message. After `tag`, one
 * other method reads the value. All throw ProtobufError, also for a field that goes beyond `end`.
 */
export class FieldCursor {
  bytes: Uint8Array;
  /** The offset after the tag, length or number that was read last. */
  position = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** @param at must be below `end` */
  tag(at: number, end: number): number {
    const first = this.bytes[at] as number;
    this.position = at + 1;
    return first < 0x80 ? first : this.#varint32('tag', at, end);
  }

  /** Returns the end of a length-delimited value, and moves `position` to its start. */
  range(end: number): number {
    const { bytes, position: at } = this;
    let start = at + 1;
    let length = bytes[at] ?? 0;
    if (length >= 0x80) length = (length & 0x7f) | ((bytes[start++] ?? 0) << 7);
    // Most lengths have one or two bytes, and this much is inlined.
    if (length >= 0x4000 || start + length > end) return this.#anyRange(end);
    this.position = start;
    return start + length;
  }

  /** Reads a record's `label_set`, which must name one of the sets before it, or be 0. */
  labelSet(end: number, setsBefore: number): number {
    const at = this.position++;
    const first = this.bytes[at] ?? 0;
    const number = first < 0x80 && at < end ? first : this.#varint32('label_set', at, end);
    if (number <= setsBefore) return number;
    throw new ProtobufError(`label_set is ${number}, and ${setsBefore} label sets come before the record`);
  }

  /**
   * Returns where an unknown field ends.
   *
   * @param knownTags the message's tags. Using one of their field numbers with another wire type is an error
   */
  skip(tag: number, end: number, knownTags: readonly number[]): number {
    const field = tag >>> 3;
    if (field === 0) throw new ProtobufError(`field number 0 before byte ${this.position}`);
    for (const known of knownTags) {
      if (known >>> 3 !== field) continue;
      throw new ProtobufError(
        `field ${field} before byte ${this.position} has wire type ${tag & 7}, expected ${known & 7}`,
      );
    }
    return skipValue(this.bytes, this.position, end, tag & 7);
  }

  #anyRange(end: number): number {
    const at = this.position;
    const length = this.#varint32('length', at, end);
    if (length <= end - this.position) return this.position + length;
    throw new ProtobufError(`${length} bytes declared at byte ${at}, ${end - this.position} are left`);
  }

  #varint32(name: string, at: number, end: number): number {
    const value = readVarint32(this.bytes, at, end);
    if (value < 0) throw new ProtobufError(`${name} at byte ${at} is truncated or not a 32-bit varint`);
    this.position = skipVarint(this.bytes, at, end);
    return value;
  }
}
