/** Streams that get deleted records back from snapshots. See docs/decisions/0070-undo-gives-back-the-stream.md. */
import type { SealedSegment, StreamRecovery } from './types.js';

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
