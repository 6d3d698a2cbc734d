/** What a stream knows about the records that it has got back from snapshots. See docs/decisions/0070-undo-gives-back-the-stream.md. */
import type { SealedSegment } from './types.js';

export interface StreamRecovery {
  /** The records that have come back lie below this seq. */
  readonly belowSeq: number;
  /** The time at which the whole stream came back, or 0 if only its front did. */
  readonly beganMs: number;
  /** The snapshot that the stream's producers come from. It is empty once the stream is in use again. */
  readonly manifest: string;
}

/** Such a stream holds its name, but no reader or writer finds it by that. */
export const isRecovering = ({ recovery }: { readonly recovery?: StreamRecovery | undefined }): boolean =>
  recovery !== undefined && recovery.manifest !== '';

type LostFacts = Pick<
  SealedSegment,
  'id' | 'sealLsn' | 'streamId' | 'fromSeq' | 'toSeq' | 'bytesBefore' | 'bytesThrough' | 'firstAppendTimeMs'
> & { readonly last: Pick<SealedSegment['last'], 'lsn' | 'appendTimeMs'> };

/** Describes records of which only the neighbours are known. */
export function lostPart(facts: LostFacts): SealedSegment {
  const { bytesBefore, firstAppendTimeMs, last } = facts;
  const appendTimeMs = Math.max(firstAppendTimeMs, last.appendTimeMs);
  return {
    ...facts,
    bytesThrough: Math.max(bytesBefore, facts.bytesThrough),
    batchCount: 1,
    appendTimeMsMax: appendTimeMs,
    last: { lsn: last.lsn, recordCount: 1, storedBytes: 0, appendTimeMs },
    generation: 1,
    sha256: '0'.repeat(64),
    fileBytes: 0,
    search: undefined,
    isLost: true,
  };
}
