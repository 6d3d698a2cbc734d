import type { LabelSet } from '../../client/append/labels.js';
import type { LaneWriter } from '../sending/lane.js';

export interface SinkWriter extends LaneWriter {
  /** The record number that the server expected next; 0 also when it has forgotten the producer. */
  readonly nextNumber: number;
  /** The producer's checkpoint on the server. */
  readonly saved: ReadonlyMap<string, Buffer>;
}

/** Where lines go: one producer of one stream. It numbers its records from 0, and stores each number once. */
export interface Sink {
  readonly lineBytesMax: number;
  /** A batch ends with the line that takes it to this size. */
  readonly batchBytes: number;
  readonly labels: LabelSet | undefined;
  /** Without label sets, which need feature level 2, labels are each record's first attributes. */
  readonly hasLabelSets: boolean;
  /** How large the checkpoint may be. Undefined when the server keeps none for this producer. */
  readonly checkpointLimits: { readonly entries: number; readonly bytes: number } | undefined;

  /** What `open` would find now, without fencing another run. It needs `checkpointLimits`. */
  peek(signal: AbortSignal): Promise<Pick<SinkWriter, 'nextNumber' | 'saved'>>;

  open(signal: AbortSignal): Promise<SinkWriter>;

  /** @throws the failure of the last writer, unless another writer can go on after it */
  reopen(failure: unknown, signal: AbortSignal): Promise<SinkWriter>;

  /** Whether the server takes this run for the producer's newest. */
  isCurrent(): Promise<boolean>;

  onStored(recordCount: number, valueBytes: number): void;

  /** The producer's newest records, oldest first; none when retention has deleted them. */
  lastValues(): Promise<Buffer[]>;
}
