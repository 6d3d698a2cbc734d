/** Bits that change by themselves, where it can be told from a write that was torn. */
import { crc32 } from 'node:zlib';
import { asLsn } from '../../src/lib/base/ids.js';
import { lsnOfRecordsKey, recordsKey } from '../../src/core/state-store/common/sealed-values.js';
import { scanGroup } from '../../src/core/wal/group-scan.js';
import { decodeHeaderBlock, headerBlockBytes } from '../../src/core/wal/segment-format.js';
import { databaseNameFile } from '../nodes/node-stores.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';

/** Behind the header block of a segment. */
const entriesFrom = 8192;

/**
 * Flips a bit of the log, before the last group: rot in the last one looks like a torn write to anyone who has only
 * this disk to look at (src/core/wal/recovery.ts). Answers where, or undefined when there is no such place.
 */
export function rotLog(node: SimulatedNode, pick: number): string | undefined {
  const { lastLogSync } = node;
  if (lastLogSync === undefined || lastLogSync.position <= entriesFrom) return undefined;
  const offset = entriesFrom + (pick % (lastLogSync.position - entriesFrom));
  node.disk.flipBit(lastLogSync.path, offset, pick % 8);
  return `${lastLogSync.path} at ${offset}`;
}

/** The same in the last group but one, once the last one is durable: a power loss that took that would leave a torn tail. */
export function rotBeforeTail(node: SimulatedNode, pick: number): string | undefined {
  const { lastLogSync, logSyncBefore } = node;
  if (node.disk.unsyncedBytes > 0) return undefined;
  if (lastLogSync === undefined || lastLogSync.path !== logSyncBefore?.path) return undefined;
  const { position, path } = logSyncBefore;
  if (position < entriesFrom || position >= lastLogSync.position) return undefined;
  const offset = position + (pick % (lastLogSync.position - position));
  node.disk.flipBit(path, offset, pick % 8);
  return `${path} at ${offset}`;
}

/**
 * Damages the newest segment in use somewhere before its last group. Answers where, or undefined when there is no such place. A whole
 * word of it, for single bytes may be padding, which nobody misses.
 */
export function rotBeforeLastGroup(node: SimulatedNode, pick: number): string | undefined {
  const place = placeBeforeLastGroup(node);
  if (place === undefined) return undefined;
  const { path, from, to } = place;
  const offset = from + wordBytes * (pick % ((to - from) / wordBytes));
  for (let at = 0; at < wordBytes; at += 1) node.disk.flipBit(path, offset + at, (pick + at) % 8);
  return `${path} at ${offset}`;
}

export const canRotBeforeLastGroup = (node: SimulatedNode): boolean => placeBeforeLastGroup(node) !== undefined;

const wordBytes = 8;
const segmentName = /\/\d+\.wal$/;

function placeBeforeLastGroup({ disk }: SimulatedNode): { path: string; from: number; to: number } | undefined {
  for (const path of disk
    .paths()
    .filter((name) => segmentName.test(name))
    .reverse()) {
    const groups = groupsIn(Buffer.from(disk.contents(path)));
    const [from] = groups;
    const to = groups.at(-1);
    // Made ready, and not in use yet.
    if (from === undefined || to === undefined) continue;
    return from < to ? { path, from, to } : undefined;
  }
  return undefined;
}

/** Where the intact groups of a segment begin. */
function groupsIn(content: Buffer): readonly number[] {
  const header = decodeHeaderBlock(content.subarray(0, headerBlockBytes), crc32);
  const groups: number[] = [];
  if (header === undefined) return groups;
  for (let offset: number = headerBlockBytes; ;) {
    const group = scanGroup(content, offset, groups.length + 1, header.id, crc32);
    if ('damagedAt' in group) return groups;
    groups.push(offset);
    offset = group.endOffset;
  }
}

/** Flips a bit of the records value of an LSN. Answers where, or undefined when there is none. */
export function rotRecord(node: SimulatedNode, partitionId: number, lsn: number): string | undefined {
  const directory = `/data/partitions/${partitionId}/records`;
  const database = databaseOf(node, directory);
  const [key, next] = [lsn, lsn + 1].map((each) => recordsKey(asLsn(each)));
  const isThere = database !== undefined && node.stores.rot(database, key, next) !== undefined;
  return isThere ? `${directory} at LSN ${lsn}` : undefined;
}

/** Flips a bit of a records value above an LSN. Answers where, or undefined when there is none. */
export function rotRecordsAbove(node: SimulatedNode, partitionId: number, lsn: number): string | undefined {
  const directory = `/data/partitions/${partitionId}/records`;
  const database = databaseOf(node, directory);
  const key = database === undefined ? undefined : node.stores.rot(database, recordsKey(asLsn(lsn + 1)));
  return key === undefined ? undefined : `${directory} at LSN ${lsnOfRecordsKey(key)}`;
}

/** Flips a bit of a value of the state store of one of these partitions. */
export function rotStore(node: SimulatedNode, pick: number, partitions: readonly number[]): string | undefined {
  const directory = `/data/partitions/${partitions[pick % partitions.length]}/${pick % 2 === 0 ? 'records' : 'index'}`;
  const database = databaseOf(node, directory);
  return database === undefined || node.stores.rot(database) === undefined ? undefined : directory;
}

/** One that was imported has the name of the place where it was built. */
function databaseOf(node: SimulatedNode, directory: string): string | undefined {
  const nameFile = `${directory}/${databaseNameFile}`;
  return node.disk.paths().includes(nameFile) ? new TextDecoder().decode(node.disk.contents(nameFile)) : undefined;
}
