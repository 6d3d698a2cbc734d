/** The path of an append asks the ingest rules through these types about the batches to which no listener has applied them. */
import type { StreamsLimits, VerifiedBatch } from '../../../core/streams/index.js';
import type { AppendRequest } from '../wire/requests.js';

export type DirectWay = 'kafka' | 'producer' | 'grpc';

/** These two identify the records of a batch. */
export type BatchContent = Pick<VerifiedBatch, 'contentCrc' | 'uncompressedBytes'>;

export interface MaskedBatch {
  readonly batch: VerifiedBatch;
  readonly onStored: () => void;
}

export interface DirectRules {
  /** Whether any set has masks for the stream, as far as this node can tell without waiting. */
  mayHaveMasks(stream: string): boolean;
  /** Whether `mask` applies to the stream. It is also true if the node cannot find out. */
  isMasked(stream: string): Promise<boolean>;
  /**
   * The result is undefined if no mask covers the stream. Such an append usually awaits nothing.
   *
   * @throws LogboomError INGEST_RULES_UNAVAILABLE, and those of a worker
   */
  mask(stream: string, batch: VerifiedBatch, limits: StreamsLimits): Promise<MaskedBatch | undefined> | undefined;
  /** Returns what the batch would have been stored as before the masks of its stream last changed. */
  earlierForms(stream: string, batch: VerifiedBatch, limits: StreamsLimits): Promise<readonly BatchContent[]>;
  readonly noteStored: (stream: string, way: DirectWay, records: number) => void;
}

/** Returns undefined if the request claims that the rules have seen its records. */
export function directWayOf({
  fromKafka,
  producer,
  fromIngest,
  checkpoint,
}: Partial<AppendRequest>): DirectWay | undefined {
  // Only a recovery sets both `fromIngest` and a checkpoint, and its records have been in this topic before.
  if (fromIngest && (producer === undefined || checkpoint !== undefined)) return undefined;
  return fromKafka ? 'kafka' : producer === undefined ? 'grpc' : 'producer';
}
