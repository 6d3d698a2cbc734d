import type { StreamsLimits } from '../../core/streams/index.js';

export interface IngestLimits {
  /** The maximum size of a body, both before and after decompression. */
  readonly bodyBytes: number;
  /** The maximum depth of objects and arrays in a record. */
  readonly nesting: number;
  readonly records: StreamsLimits;
}

/** A request may have this many items. A small body can unpack to millions, which would occupy a worker for minutes. */
export const itemsMax = 500_000;
