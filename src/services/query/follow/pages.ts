/** Adapts the pages of Read and Tail for filtered tails and source context. */
import type { CallContext, RequestContext } from '../../../server/api/index.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { BatchSliceMessage } from '../../../lib/proto/hot-messages.js';
import type { QueryBatch, SeqRange } from '../common/records.js';

export interface Slice extends QueryBatch {
  /** The records of the batch that belong to the page. */
  readonly window: SeqRange;
  readonly producerId: string;
  readonly lsn: number;
}

/** The source key of an erased record, which has no neighbours and is not a neighbour of any record. */
export const noSource = '';

/** All codecs are accepted, so that batches arrive as they are stored. */
export const acceptCodecs = Object.values(Codec);

export function sliceOf({ firstSeq, batch, windowOffset, windowCount, ...slice }: BatchSliceMessage): Slice {
  const payload = batch?.compressed ?? batch?.records ?? new Uint8Array();
  return {
    firstSeq,
    recordCount: batch?.recordCount ?? 0,
    appendTimeMs: slice.appendTimeUnixMs,
    codec: (batch?.codec ?? Codec.none) as Codec,
    uncompressedBytes: batch?.uncompressedBytes ?? 0,
    payload,
    window: { fromSeq: firstSeq + windowOffset, toSeq: firstSeq + windowOffset + windowCount },
    producerId: slice.producer?.id ?? '',
    lsn: slice.lsn,
  };
}

/**
 * Returns a context for calling the node's own API with the caller's token, so that each call checks the caller's
 * permission.
 */
export const onBehalfOf = ({ authorization, onRead }: CallContext, signal: AbortSignal): RequestContext => ({
  authorization,
  onRead,
  signal,
});
