/** The errors of reading an archive. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { isObjectStoreError } from '../../../core/object-store/index.js';
import type { SeqRange } from '../../query/common/records.js';

/** Identifies one shard of one export. */
export interface ArchivePlace {
  readonly archive: string;
  readonly stream: string;
}

function unreadableRange(
  reason: 'ARCHIVE_INCOMPLETE' | 'ARCHIVE_CORRUPT',
  { archive, stream }: ArchivePlace,
  { fromSeq, toSeq }: SeqRange,
  why: string,
  object?: string,
): LogboomError {
  const what = `Export ${JSON.stringify(archive)} cannot give seq ${fromSeq} to ${toSeq - 1} of stream ${JSON.stringify(stream)}`;
  return new LogboomError(reason, `${what}: ${why} read on from seq ${toSeq}.`, {
    facts: { archive, stream, from_seq: fromSeq, next_seq: toSeq, ...(object !== undefined && { object }) },
  });
}

export const notIndexed = (place: ArchivePlace, range: SeqRange): LogboomError =>
  unreadableRange(
    'ARCHIVE_INCOMPLETE',
    place,
    range,
    'retention deleted them before they were exported, or their index entry was deleted. To skip them,',
  );

export const missingObject = (place: ArchivePlace, range: SeqRange, object: string): LogboomError =>
  unreadableRange('ARCHIVE_INCOMPLETE', place, range, `the object ${object} is missing. Restore it, or`, object);

export const damagedObject = (place: ArchivePlace, range: SeqRange, object: string): LogboomError =>
  unreadableRange('ARCHIVE_CORRUPT', place, range, `the object ${object} fails its checksum. Restore it, or`, object);

/** Returns whether the error affects only one range of records, so that the others can still be read. */
export const isUnreadableRange = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'ARCHIVE_INCOMPLETE') || isLogboomError(error, 'ARCHIVE_CORRUPT');

/** Converts any other failure of the store into an error for callers. */
export function storeFailure(archive: string, error: unknown): unknown {
  if (!isObjectStoreError(error)) return error;
  const passes = error.code === 'UNAVAILABLE';
  const message = `The location of export ${JSON.stringify(archive)} cannot be read: ${error.message}`;
  return new LogboomError(passes ? 'ARCHIVE_UNAVAILABLE' : 'ARCHIVE_REFUSED', message, {
    facts: { archive },
    cause: error,
    ...(passes && { retryAfterMs: 1000 }),
  });
}
