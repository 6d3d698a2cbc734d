/**
 * Keys and values as the two databases hold them (docs/formats/state-store.md). Every value carries a CRC-32 over value
 * and key, so that neither a corrupt value nor an intact value under the wrong key is ever served.
 */
import { assert } from '../../../lib/base/assert.js';
import { totalBytes } from '../../../lib/base/bytes.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { joinWords } from '../../../lib/base/whole-numbers.js';
import { memtableEntryCharge } from './ordered-store.js';
import type { StateHash } from './types.js';

export type DatabaseName = 'records' | 'index';

const recordsPrefix = 0x01;
const metaPrefix = 0x01;
const entryPrefix = 0x02;
const deletionPrefix = 0x03;

/** Size of the checksum that precedes every value. */
export const checksumBytes = 4;
const lsnKeyBytes = 9;

/** Stored size (key and value) of a deletion request, a records value and an index write. */
export const deletionEntryBytes = lsnKeyBytes + checksumBytes;
export const storedRecordsBytes = (valueBytes: number): number => lsnKeyBytes + checksumBytes + valueBytes;
export const storedIndexBytes = (key: Uint8Array, value: Uint8Array | undefined): number =>
  1 + key.length + (value === undefined ? 0 : checksumBytes + value.length);

/** The key is `01 | lsn u64`. Keys ascend, so tables do not overlap and are written only once. */
export const recordsKey = (lsn: Lsn): Uint8Array => lsnKey(recordsPrefix, lsn);
/** @returns undefined when these bytes are not a key of the records database */
export const lsnOfRecordsKey = (key: Uint8Array): Lsn | undefined => lsnOfKey(recordsPrefix, key);

/** `03 | lsn u64` in the index: a request to physically delete the records value of this LSN. The value is empty. */
export const deletionKey = (lsn: Lsn): Uint8Array => lsnKey(deletionPrefix, lsn);
export const lsnOfDeletionKey = (key: Uint8Array): Lsn | undefined => lsnOfKey(deletionPrefix, key);
export const firstDeletionKey = Uint8Array.of(deletionPrefix);
export const endOfDeletionKeys = Uint8Array.of(deletionPrefix + 1);

function lsnKey(prefix: number, lsn: Lsn): Uint8Array {
  const key = Buffer.allocUnsafe(lsnKeyBytes);
  key[0] = prefix;
  key.writeUInt32BE(Math.floor(lsn / 0x1_0000_0000), 1);
  key.writeUInt32BE(lsn >>> 0, 5);
  return key;
}

function lsnOfKey(prefix: number, key: Uint8Array): Lsn | undefined {
  if (key.length !== lsnKeyBytes || key[0] !== prefix) return undefined;
  return lsnAt(new DataView(key.buffer, key.byteOffset, key.length), 1);
}

/** Returns undefined from 2^53 on. No such LSN is ever written, and it would be rounded to a different one. */
function lsnAt(view: DataView, offset: number): Lsn | undefined {
  const lsn = joinWords(view.getUint32(offset), view.getUint32(offset + 4));
  return Number.isSafeInteger(lsn) ? asLsn(lsn) : undefined;
}

/** This key sorts after every key of either database. */
export const endOfKeys = Uint8Array.of(0xff);
export const startOfKeys = Uint8Array.of(0x01);

/** The state machine's entries are stored under `02 | key`. */
export function indexKey(key: Uint8Array): Uint8Array {
  const physical = Buffer.allocUnsafe(key.length + 1);
  physical[0] = entryPrefix;
  physical.set(key, 1);
  return physical;
}
export const firstIndexKey = Uint8Array.of(entryPrefix);
export const endOfIndexKeys = Uint8Array.of(entryPrefix + 1);

export const logicalIndexKey = (physical: Uint8Array): Uint8Array => physical.subarray(1);

/** Returns `checksum u32 | value`. */
export function seal(crc32: Crc32, key: Uint8Array, value: Uint8Array): Uint8Array {
  return sealAll(crc32, key, [value], crc32(value));
}

/** Works like `seal`, for a value in several buffers whose CRC is known. */
export function sealAll(crc32: Crc32, key: Uint8Array, buffers: readonly Uint8Array[], valueCrc: number): Uint8Array {
  const sealed = Buffer.allocUnsafe(checksumBytes + totalBytes(buffers));
  sealed.writeUInt32BE(crc32(key, valueCrc), 0);
  let at = checksumBytes;
  for (const buffer of buffers) {
    sealed.set(buffer, at);
    at += buffer.length;
  }
  return sealed;
}

/** @returns the value, in place, or undefined if the checksum over value and key does not match */
export function unsealed(crc32: Crc32, key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < checksumBytes) return undefined;
  const stored = ((sealed[0] ?? 0) << 24) | ((sealed[1] ?? 0) << 16) | ((sealed[2] ?? 0) << 8) | (sealed[3] ?? 0);
  const value = sealed.subarray(checksumBytes);
  return crc32(key, crc32(value)) === stored >>> 0 ? value : undefined;
}

/** Advice to the operator for a corrupt state store. */
export const replaceAdvice =
  'See "A damaged data directory" in docs/operate/recovery.md for how to rebuild this replica.';

export function corruptValue(database: DatabaseName, directory: string, key: Uint8Array): LogboomError {
  const keyHex = Buffer.from(key.buffer, key.byteOffset, key.length).toString('hex');
  return new LogboomError(
    'DATA_CORRUPT',
    `a value of the ${database} database in ${directory} fails its checksum (key ${keyHex}); it is not served. ${replaceAdvice}`,
    { facts: { database, directory, key: keyHex } },
  );
}

/** The applied mark: stored in the index database, it identifies the prefix of the log that the store holds. */
export interface AppliedMark {
  readonly appliedLsn: Lsn;
  readonly stateHash: StateHash;
  /**
   * The highest LSN that has a records value. It is 0 if there has been none yet, or if that value was physically
   * deleted.
   */
  readonly lastRecordsLsn: Lsn;
}

export const emptyMark: AppliedMark = {
  appliedLsn: asLsn(0),
  stateHash: { low: 0, high: 0 },
  lastRecordsLsn: asLsn(0),
};

/**
 * From version 2 on, records may be in blob files, which a version 1 build would mistake for corruption. The mark
 * itself is the same.
 */
const markVersion = 2;
const markBytes = 25;
export const markKey = Uint8Array.from([metaPrefix, ...Buffer.from('applied')]);
export const markEntryBytes = markKey.length + checksumBytes + markBytes;
export const markCharge = memtableEntryCharge(markEntryBytes);

/** The layout is `version u8 | applied LSN u64 | hash low u32 | hash high u32 | last records LSN u64`. */
export function encodeMark(mark: AppliedMark): Uint8Array {
  const bytes = Buffer.allocUnsafe(markBytes);
  bytes[0] = markVersion;
  bytes.writeUInt32BE(Math.floor(mark.appliedLsn / 0x1_0000_0000), 1);
  bytes.writeUInt32BE(mark.appliedLsn >>> 0, 5);
  bytes.writeUInt32BE(mark.stateHash.low, 9);
  bytes.writeUInt32BE(mark.stateHash.high, 13);
  bytes.writeUInt32BE(Math.floor(mark.lastRecordsLsn / 0x1_0000_0000), 17);
  bytes.writeUInt32BE(mark.lastRecordsLsn >>> 0, 21);
  return bytes;
}

/** @throws LogboomError DATA_DIRECTORY_MISMATCH for a version that this build does not know */
export function decodeMark(bytes: Uint8Array): AppliedMark {
  assert(bytes.length > 0, () => 'the applied mark is empty');
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const version = view.getUint8(0);
  if (version < 1 || version > markVersion) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `a state store has format ${version}, this build reads formats 1 to ${markVersion}`,
      {
        facts: { version, supported: markVersion },
      },
    );
  }
  assert(bytes.length === markBytes, () => `the applied mark has ${bytes.length} bytes, not ${markBytes}`);
  const appliedLsn = lsnAt(view, 1);
  const lastRecordsLsn = lsnAt(view, 17);
  assert(
    appliedLsn !== undefined && lastRecordsLsn !== undefined && lastRecordsLsn <= appliedLsn,
    () => `the applied mark is ${Buffer.from(bytes).toString('hex')}: it has LSNs that cannot be`,
  );
  return { appliedLsn, stateHash: { low: view.getUint32(9), high: view.getUint32(13) }, lastRecordsLsn };
}
