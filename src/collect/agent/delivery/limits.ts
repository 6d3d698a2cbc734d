import type { SourceRecordLimits } from '../common/source.js';

export interface ServerLimits {
  /** This limits the encoded size of a record. */
  readonly recordBytes: number;
  readonly attributes: number;
  readonly labels: number;
  readonly labelBytes: number;
  /** This limits the records and the change of the checkpoint together. */
  readonly batchBytes: number;
  readonly batchRecords: number;
  readonly changeEntries: number;
}

/** The limits of a server with default settings, which apply until the server has responded. */
export const defaultLimits: ServerLimits = {
  recordBytes: 1024 * 1024,
  attributes: 1024,
  labels: 1024,
  labelBytes: 64 * 1024,
  batchBytes: 8 * 1024 * 1024,
  batchRecords: 10_000,
  changeEntries: 4096,
};

/** An upper bound on a record's encoding overhead, besides its value and attributes. */
export const recordFramingBytes = 24;
const attributeFramingBytes = 8;

/** A slice is stored in one batch, so a batch must fit several of the largest records plus the source's buffered data. */
export function recordLimitsOf(limits: ServerLimits): SourceRecordLimits {
  const encodedBytes = Math.min(limits.recordBytes, Math.floor(limits.batchBytes / 4));
  const attributes = Math.min(limits.attributes, Math.max(2, Math.floor(encodedBytes / 16 / attributeFramingBytes)));
  const recordBytes = Math.max(1, encodedBytes - recordFramingBytes - attributes * attributeFramingBytes);
  return { recordBytes, attributes, attributeBytes: recordBytes };
}
