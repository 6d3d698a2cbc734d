import type { StreamsLimits } from '../../core/streams/index.js';

export interface IngestLimits {
  /** Of a body, before and after decompression. */
  readonly bodyBytes: number;
  /** Levels of objects and arrays in a record. */
  readonly nesting: number;
  readonly records: StreamsLimits;
}
