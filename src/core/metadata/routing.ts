/**
 * Encodes the partition table: every node's copy of the cluster state, whether or not it has a replica of partition 0.
 * A copy is only ever replaced by one with a higher `tableVersion`.
 */
import { LayoutReader, LayoutWriter } from '../../lib/base/fixed-layout.js';
import type { ClusterState } from './common/types.js';
import {
  decodeClusterRecord,
  decodeNode,
  decodePartition,
  decodeSetting,
  decodeSlots,
  encodeClusterRecord,
  encodeNode,
  encodePartition,
  encodeSetting,
  encodeSlots,
} from './common/values.js';

const tableVersion = 1;

/**
 * ```
 *  0           1            5
 *  +-----------+------------+----------------+------------+----------------+---- ...
 *  | version 1 | length u32 | cluster record | length u32 | hash slots     |
 *  +-----------+------------+----------------+------------+----------------+---- ...
 *  then three lists (nodes, partitions, settings), each: count u32, and per item length u32 and value
 * ```
 *
 * Each part is encoded as in the store. Lists are in ascending order, so that equal tables have equal bytes.
 */
export function encodePartitionTable(table: ClusterState): Uint8Array {
  const lists = [
    Array.from(table.nodes.values(), encodeNode),
    Array.from(table.partitions.values(), encodePartition),
    Array.from(table.settings.values(), encodeSetting),
  ];
  const singles = [encodeClusterRecord(table), encodeSlots(table.slots)];
  const parts = [...singles, ...lists.flat()];
  const length = parts.reduce((sum, part) => sum + 4 + part.length, 1 + 4 * lists.length);
  const writer = new LayoutWriter(tableVersion, length);
  const put = (part: Uint8Array): LayoutWriter => writer.uint32(part.length).raw(part);
  singles.forEach(put);
  for (const list of lists) {
    writer.uint32(list.length);
    list.forEach(put);
  }
  return writer.finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodePartitionTable(bytes: Uint8Array): ClusterState {
  const reader = new LayoutReader('partition table', bytes, tableVersion);
  const part = (): Uint8Array => reader.raw(reader.uint32());
  const cluster = decodeClusterRecord(part());
  const slots = decodeSlots(part());
  const list = <Value>(decode: (bytes: Uint8Array) => Value): Value[] => {
    const values: Value[] = [];
    for (let left = reader.uint32(); left > 0; left--) values.push(decode(part()));
    return values;
  };
  const nodes = byKey(reader, list(decodeNode), (node) => node.id);
  const partitions = byKey(reader, list(decodePartition), (partition) => partition.id);
  const settings = byKey(reader, list(decodeSetting), (setting) => setting.name);
  reader.end();
  return { ...cluster, nodes, partitions, settings, slots };
}

function byKey<Key extends number | string, Value>(
  reader: LayoutReader,
  values: readonly Value[],
  keyOf: (value: Value) => Key,
): ReadonlyMap<Key, Value> {
  const keys = values.map(keyOf);
  if (keys.some((key, at) => at > 0 && key <= (keys[at - 1] as Key))) throw reader.corrupt('it is not in order');
  return new Map(values.map((value, at) => [keys[at] as Key, value]));
}
