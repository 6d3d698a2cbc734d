/** Brings the files of a snapshot's segments to a replica. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ReplicaId } from '../../../lib/base/ids.js';
import type { ManifestSegment, SegmentTarget } from '../../snapshot/index.js';
import type { ArchivedSegments } from '../archive/archived-segments.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import type { SegmentFiles } from '../segments/segment-files.js';

type Source = (segment: ManifestSegment, signal: AbortSignal) => Promise<Uint8Array>;

/** @param source checks the bytes against the segment's hash */
export function segmentTarget(files: SegmentFiles, source: Source): SegmentTarget {
  return {
    has: (segment) => files.has(segment),
    async fetch(segment, signal) {
      const bytes = await source(segment, signal);
      await files.store(segment, { bytes: () => Promise.resolve(bytes) });
    },
  };
}

/**
 * Falls back to the other replicas if the repository cannot supply a segment. If they fail too, the repository's error
 * is thrown, and decides the bootstrap's next step.
 */
export function repositoryFirst(
  archived: Pick<ArchivedSegments, 'read'>,
  segments: Pick<ReplicaSegments, 'fetch'>,
  leader: () => ReplicaId | undefined,
): Source {
  return async (segment, signal) => {
    try {
      return await archived.read(segment, signal);
    } catch (failure) {
      if (signal.aborted || !isLogboomError(failure)) throw failure;
      return segments.fetch(segment, signal, leader()).catch((error: unknown) => {
        throw isLogboomError(error, 'SEGMENT_UNAVAILABLE') ? failure : error;
      });
    }
  };
}
