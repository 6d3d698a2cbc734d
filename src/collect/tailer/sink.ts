import type { LabelSet } from '../../client/append/labels.js';
import type { LaneWriter } from '../sending/lane.js';

export interface SinkWriter extends LaneWriter {
  /** The record number that the server expected next; 0 also when it has forgotten the producer. */
  readonly nextNumber: number;
  /** The producer's checkpoint on the server. */
  readonly saved: ReadonlyMap<string, Buffer>;
}

/** The destination of lines: one producer of one stream. Records are numbered from 0, and each number is stored once. */
export interface LineSink {
  readonly lineBytesMax: number;
  /** A batch ends with the line that takes it to this size. */
  readonly batchBytes: number;
  readonly labels: LabelSet | undefined;
  /** Without label sets, which need feature level 2, labels are each record's first attributes. */
  readonly hasLabelSets: boolean;
  /** Undefined if the server keeps no checkpoint for this producer. */
  readonly checkpointLimits: { readonly entries: number; readonly bytes: number } | undefined;

  /** Returns the state that `open` would find, without fencing another run. `checkpointLimits` must be defined. */
  peek(signal: AbortSignal): Promise<Pick<SinkWriter, 'nextNumber' | 'saved'>>;

  open(signal: AbortSignal): Promise<SinkWriter>;

  /** @throws `failure`, unless a new writer can recover from it */
  reopen(failure: unknown, signal: AbortSignal): Promise<SinkWriter>;

  /** Whether this run still holds the producer's newest epoch. */
  isCurrent(): Promise<boolean>;

  onStored(recordCount: number, valueBytes: number): void;

  /** The producer's newest records, oldest first; none when retention has deleted them. */
  lastValues(): Promise<Buffer[]>;
}
