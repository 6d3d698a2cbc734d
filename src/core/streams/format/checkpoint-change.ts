/** A CheckpointChange message, read in place. The log keeps it as the producer sent it. */
import { ProtobufReader } from '../../../lib/base/protobuf.js';

export interface EntryChange {
  /** The key in UTF-8. */
  readonly key: Uint8Array;
  /** Undefined removes the entry. */
  readonly value: Uint8Array | undefined;
}

export interface ParsedChange {
  readonly version: number;
  readonly entries: readonly EntryChange[];
}

const nothing = new Uint8Array(0);

/**
 * @param entriesMax parsing stops once there are more entries than this
 * @throws ProtobufError
 */
export function parseCheckpointChange(bytes: Uint8Array, entriesMax = Infinity): ParsedChange {
  let version = 0;
  const entries: EntryChange[] = [];
  const reader = new ProtobufReader(bytes);
  while (entries.length <= entriesMax && reader.next()) {
    if (reader.field === 1) version = reader.uint64();
    else if (reader.field === 2) entries.push(readEntry(reader.message()));
    else if (reader.field === 3) entries.push({ key: reader.bytes(), value: undefined });
    else reader.skip();
  }
  return { version, entries };
}

function readEntry(reader: ProtobufReader): EntryChange {
  let key: Uint8Array = nothing;
  let value: Uint8Array = nothing;
  while (reader.next()) {
    if (reader.field === 1) key = reader.bytes();
    else if (reader.field === 2) value = reader.bytes();
    else reader.skip();
  }
  return { key, value };
}
