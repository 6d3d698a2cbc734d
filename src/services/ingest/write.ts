/** One request on its way from the sink to the log. */
import type { RequestContext } from '../../server/api/for-protocols.js';
import type { DecodedRequest } from './group-decoder.js';
import type { Timing } from './record-times.js';
import type { Format } from './format.js';
import type { RecordWriter, Routing } from './record-writer.js';
import type { RulePlan } from './rules.js';

export interface IngestProducer {
  readonly id: string;
  readonly epoch: number;
  /** The number of the first record that is accepted. Rejected records take no number. */
  readonly firstRecordNumber: number;
}

export interface WriteBody {
  /** This view is replaced when a worker transfers the memory back. */
  bytes: Uint8Array;
  /** The sink owns the memory, and can transfer it to a worker without a copy. */
  readonly isOwned: boolean;
}

/** Holds records whose sender will not send them again, and so repeats a failed write by itself. */
export interface Holder {
  /** The context has the holder's current token. */
  readonly context: RequestContext;
}

export interface Write {
  readonly topic: string;
  readonly topicEpoch?: number | undefined;
  readonly format: Format<never, RecordWriter, unknown>;
  readonly options: unknown;
  readonly body: WriteBody;
  readonly encodings: readonly string[] | undefined;
  readonly producer: IngestProducer | undefined;
  readonly isKeyed?: boolean | undefined;
  readonly holder: Holder | undefined;
  /** See `IngestRequest.partOf`. */
  readonly partOf: object | undefined;
  readonly routing: Omit<Routing, 'defaultShard'>;
  /** This is undefined if no ingest rules apply. */
  readonly plan: RulePlan | undefined;
  /** If this is undefined, the write's group picks a shard at random. */
  defaultShard: number | undefined;
  readonly timing: Timing;
  readonly context: RequestContext;
  /** The shards to which a retried write is limited. Its records for the other shards are stored already. */
  onlyShards: Set<number> | undefined;
  /** The queue or group that holds the write sets this callback, to learn that the sender has left. */
  onLeft: (() => void) | undefined;
  /** The write's queue sets this callback, to learn before the sender does that the write has settled. */
  onSettled: (() => void) | undefined;
  /** Reports that the API has throttled the sender for this long. */
  readonly onThrottled: (throttleMs: number) => void;
  /** Reports a failure after which a holder's write tries on. */
  readonly onDelayed: (error: unknown) => void;
  /** @param repeated how many of the records the producer had stored before */
  readonly resolve: (decoded: DecodedRequest, repeated: number) => void;
  readonly reject: (error: unknown) => void;
}
