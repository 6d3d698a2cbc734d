/** A restore's progress, stored in a file next to the databases that it builds. */
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { type Disk, isDiskError, replaceFile } from '../../../lib/base/ports/disk.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { JsonFieldReader } from '../format/fields.js';

/** Format 1 has no LSN. */
const formatVersion = 2;
const fileName = 'restore.json';

/** The part of the snapshot that both databases hold durably. */
export interface RestoreProgress {
  /** Checksum of the manifest that is being restored. */
  readonly manifestSha256: string;
  /** The snapshot's LSN; 0 if unknown. */
  readonly lsn: Lsn;
  readonly indexChunksDone: number;
  readonly recordsChunksDone: number;
  /** Records values that were imported, and the LSN of the last. */
  readonly records: number;
  readonly lastRecordsLsn: Lsn;
}

/** Returns undefined if the file is missing or unusable. The restore then starts over. */
export async function readProgress(disk: Disk, directory: string, crc32: Crc32): Promise<RestoreProgress | undefined> {
  try {
    return parseProgress(await disk.readFile(`${directory}/${fileName}`), crc32);
  } catch (error) {
    if (isDiskError(error, 'ENOENT') || isLogboomError(error)) return undefined;
    throw error;
  }
}

/** The change is durable on return. Call after both databases were flushed. */
export async function writeProgress(
  disk: Disk,
  directory: string,
  progress: RestoreProgress,
  crc32: Crc32,
): Promise<void> {
  await replaceFile(disk, `${directory}/${fileName}`, encodeProgress(progress, crc32));
}

/** Afterwards the directory is a finished store, and no restore can resume from it. The change is durable on return. */
export async function removeProgress(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory)) {
    if (name.startsWith(fileName)) await disk.removeFile(`${directory}/${name}`);
  }
  await disk.syncDirectory(directory);
}

/** Deletes everything in the directory except the progress file. */
export async function keepOnlyProgress(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory)) if (name !== fileName) await disk.removeTree(`${directory}/${name}`);
}

export function encodeProgress(progress: RestoreProgress, crc32: Crc32): Uint8Array {
  const { manifestSha256, lsn, indexChunksDone, recordsChunksDone, records, lastRecordsLsn } = progress;
  const fields = { formatVersion, manifestSha256, lsn, indexChunksDone, recordsChunksDone, records, lastRecordsLsn };
  return encodeText(`${JSON.stringify({ ...fields, crc32: checksum(fields, crc32) })}\n`);
}

/** @throws LogboomError */
export function parseProgress(bytes: Uint8Array, crc32: Crc32): RestoreProgress {
  const fields = JsonFieldReader.parse(fileName, bytes);
  const version = fields.version('formatVersion', formatVersion, 1);
  const manifestSha256 = fields.text('manifestSha256', /^[0-9a-f]{64}$/);
  const ofSnapshot = version === 1 ? {} : { lsn: asLsn(fields.integer('lsn', 0)) };
  const progress = {
    manifestSha256,
    ...ofSnapshot,
    indexChunksDone: fields.integer('indexChunksDone', 0),
    recordsChunksDone: fields.integer('recordsChunksDone', 0),
    records: fields.integer('records', 0),
    lastRecordsLsn: asLsn(fields.integer('lastRecordsLsn', 0)),
  };
  const stored = fields.integer('crc32', 0);
  fields.end();
  if (stored !== checksum({ formatVersion: version, ...progress }, crc32)) {
    throw fields.invalid('crc32', 'not the checksum of the rest');
  }
  return { lsn: asLsn(0), ...progress };
}

const checksum = (fields: object, crc32: Crc32): number => crc32(encodeText(JSON.stringify(fields)));
const encodeText = (text: string): Uint8Array => new TextEncoder().encode(text);
