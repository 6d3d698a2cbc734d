import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { Lsn } from '../../lib/base/ids.js';
import { defaultStateStoreSizes, type StateStoreOptions } from './common/options.js';
import { type OrderedStore, StoreCorruption } from './common/ordered-store.js';
import { lostValue, RecordsStore } from './records/records-store.js';
import {
  type AppliedMark,
  decodeMark,
  emptyMark,
  endOfDeletionKeys,
  endOfKeys,
  firstDeletionKey,
  lsnOfDeletionKey,
  markKey,
  replaceAdvice,
  startOfKeys,
  unsealed,
} from './common/sealed-values.js';
import { PairedStateStore } from './state-store.js';
import type { StateStore } from './common/types.js';

/**
 * Opens the state of a replica as of its last flush, or an empty one.
 *
 * @throws LogboomError STATE_STORE_CORRUPT when the databases are inconsistent with each other or corrupt: the replica
 *   must be replaced; STATE_STORE_FAILED when they cannot be opened (a full disk, a lock, too many files)
 */
export async function openStateStore(options: StateStoreOptions): Promise<StateStore> {
  const { directory, provider } = options;
  const sizes = options.sizes ?? defaultStateStoreSizes;
  assert(
    sizes.indexMemtableBytesMax < sizes.index.writeBufferBytes,
    () =>
      `the index is flushed at ${sizes.indexMemtableBytesMax} bytes, its memtable flushes itself at ${sizes.index.writeBufferBytes}`,
  );
  const opened: (RecordsStore | OrderedStore)[] = [];
  try {
    const records = await RecordsStore.open(options);
    opened.push(records);
    const index = await provider.open(`${directory}/index`, sizes.index);
    opened.push(index);
    const mark = await readMark(records, index, options);
    return new PairedStateStore({
      records,
      index,
      mark,
      deletions: await readDeletions(index, options),
      sizes,
      options,
    });
  } catch (error) {
    await Promise.allSettled(opened.map((store) => store.close()));
    throw openingError(directory, error);
  }
}

function openingError(directory: string, error: unknown): unknown {
  if (error instanceof LogboomError || error instanceof InvariantViolation) return error;
  if (error instanceof StoreCorruption) {
    const message = `the state store in ${directory} is damaged: ${error.message}. ${replaceAdvice}`;
    return new LogboomError('STATE_STORE_CORRUPT', message, { facts: { directory }, cause: error });
  }
  const message = `the state store in ${directory} cannot be opened: ${String(error)}`;
  return new LogboomError('STATE_STORE_FAILED', message, { facts: { directory }, cause: error });
}

/**
 * Reads the index's applied mark and checks it against the records. Records become durable in LSN order. So if the
 * newest records value that the index refers to exists, a crash has lost none of the earlier ones.
 */
async function readMark(
  records: RecordsStore,
  index: OrderedStore,
  { directory, crc32 }: StateStoreOptions,
): Promise<AppliedMark> {
  const sealed = index.get(markKey);
  if (sealed === undefined) {
    const [entry] = await index.scan({ from: startOfKeys, to: endOfKeys, limit: 1 });
    if (entry === undefined) return emptyMark;
    throw new LogboomError(
      'STATE_STORE_CORRUPT',
      `the state store in ${directory} has an index without its applied LSN: a snapshot import was not finished, ` +
        `or the LSN was lost. ${replaceAdvice}`,
      { facts: { directory } },
    );
  }
  const value = unsealed(crc32, markKey, sealed);
  if (value === undefined) {
    throw new LogboomError(
      'STATE_STORE_CORRUPT',
      `the applied LSN of the state store in ${directory} fails its checksum. ${replaceAdvice}`,
      {
        facts: { directory },
      },
    );
  }
  const mark = decodeMark(value);
  if (mark.lastRecordsLsn === 0) return mark;
  const [last] = await records.getMany([mark.lastRecordsLsn]);
  if (last === undefined || last === lostValue) {
    throw new LogboomError(
      'STATE_STORE_CORRUPT',
      `the state store in ${directory} is inconsistent: its index is at LSN ${mark.appliedLsn} and points to the ` +
        `records of LSN ${mark.lastRecordsLsn}, which the records database does not have. One database was ` +
        `restored or deleted without the other, or the disk lost writes that it had confirmed. ${replaceAdvice}`,
      { facts: { directory, appliedLsn: mark.appliedLsn, missingRecordsLsn: mark.lastRecordsLsn } },
    );
  }
  return mark;
}

/** Reads the physical deletion requests. Skips any with a bad checksum: a corrupt key could delete live records. */
async function readDeletions(index: OrderedStore, { crc32 }: StateStoreOptions): Promise<Lsn[]> {
  const entries = await index.scan({ from: firstDeletionKey, to: endOfDeletionKeys, limit: deletionsLoadedMax });
  const sound = entries.filter(({ key, value }) => unsealed(crc32, key, value) !== undefined);
  return sound.map(({ key }) => lsnOfDeletionKey(key)).filter((lsn) => lsn !== undefined);
}

/** Requests beyond this limit are loaded by a later open, after these have been executed. */
const deletionsLoadedMax = 131_072;
