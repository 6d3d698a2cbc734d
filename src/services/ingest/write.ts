/** One request on its way from the sink to the log. */
import type { RequestContext } from '../../server/api/api.js';
import type { DecodedRequest } from './decode-task.js';
import type { Timing } from './record-times.js';
import type { Routing } from './record-writer.js';

export interface IngestProducer {
  readonly id: string;
  readonly epoch: number;
  /** Of the first record that is accepted. Rejected records take no number. */
  readonly firstRecordNumber: number;
}

export interface Body {
  /** It is replaced when its memory comes back from a worker. */
  bytes: Uint8Array;
  /** Its memory is the sink's, and can go to a worker without a copy. */
  readonly isOwned: boolean;
}

export interface Write {
  readonly topic: string;
  readonly format: string;
  readonly options: unknown;
  readonly body: Body;
  readonly encodings: readonly string[] | undefined;
  readonly producer: IngestProducer | undefined;
  readonly routing: Omit<Routing, 'defaultShard'>;
  /** If it is not given, the write's group draws one. */
  defaultShard: number | undefined;
  readonly timing: Timing;
  readonly context: RequestContext;
  /** It is set when the write goes a second time, and its records for the other shards are stored already. */
  onlyShards: Set<number> | undefined;
  /** Whoever holds the write sets this, to learn that its sender has left. */
  onLeft: (() => void) | undefined;
  /** Its queue sets this, to learn of the answer before the sender does. */
  onAnswered: (() => void) | undefined;
  /** The API has asked its sender to wait for so long. */
  readonly onThrottled: (throttleMs: number) => void;
  /** @param repeated how many of the records the producer had stored before */
  readonly resolve: (decoded: DecodedRequest, repeated: number) => void;
  readonly reject: (error: unknown) => void;
}
