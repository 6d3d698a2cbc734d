/**
 * A small checksummed JSON file about a node's replicas, replaced atomically. A corrupt file is rejected, and never
 * treated as empty.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { readJsonFile, writeJsonFile } from '../../../lib/base/json-file.js';
import { parentOf, type Disk } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';

export interface ReplicaFileParts {
  readonly disk: Disk;
  readonly crc32: Environment['crc32'];
  /** The path must be absolute. */
  readonly path: string;
}

export type ReplicaRows = readonly Readonly<Record<string, unknown>>[];

const format = 1;

/**
 * Reads the rows, and makes sure that the file is durable. A missing file has no rows.
 *
 * @param field the name that the rows have in the file
 * @throws LogboomError DATA_CORRUPT
 */
export async function readReplicaRows({ disk, crc32, path }: ReplicaFileParts, field: string): Promise<ReplicaRows> {
  const corrupt = (problem: string): LogboomError =>
    new LogboomError('DATA_CORRUPT', `${path} ${problem}: see "A damaged data directory" in docs/operate/recovery.md`, {
      facts: { file: path },
    });
  const value = await readJsonFile(disk, path, () => corrupt('is not JSON'));
  if (value === undefined) return [];
  const rows = value[field];
  if (value['format'] !== format || !Array.isArray(rows)) throw corrupt('has a format that this build does not know');
  // Earlier builds wrote no checksum.
  if (value['crc32'] !== undefined && value['crc32'] !== checksum(crc32, rows as ReplicaRows))
    throw corrupt('is damaged: its checksum does not match');
  for (const { partition, replica } of rows as ReplicaRows) {
    if (!Number.isSafeInteger(partition) || !Number.isSafeInteger(replica)) throw corrupt('names no replica');
  }
  // The writer may have been killed between its rename and its sync. The caller deletes data because of these rows, so
  // a power loss must not take them back.
  await disk.syncDirectory(parentOf(path));
  return rows as ReplicaRows;
}

/** The change is durable on return. */
export async function writeReplicaRows(
  { disk, crc32, path }: ReplicaFileParts,
  field: string,
  rows: ReplicaRows,
): Promise<void> {
  const value = { format, [field]: rows, crc32: checksum(crc32, rows) };
  await writeJsonFile(disk, path, value);
}

const checksum = (crc32: Environment['crc32'], rows: ReplicaRows): number =>
  crc32(new TextEncoder().encode(JSON.stringify(rows)));
