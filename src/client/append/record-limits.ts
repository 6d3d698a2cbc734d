/** The server's limits of one record: it would refuse the whole batch for one record beyond them. */
import { LogboomError } from '../../lib/base/errors.js';
import type { Limits } from '../admin/cluster.js';
import type { BatchBuffer } from './batch-buffer.js';

export type ServerRecordLimits = Pick<
  Limits,
  'recordBytes' | 'attributesPerRecord' | 'attributeBytesPerRecord' | 'labels'
>;

/** @throws LogboomError RECORD_TOO_LARGE, ATTRIBUTES_TOO_LARGE about the record measured last */
export function checkRecord(measured: BatchBuffer, limits: ServerRecordLimits): void {
  const { measuredRecordBytes: bytes, measuredAttributeCount, measuredAttributeBytes, measuredLabelSet } = measured;
  if (bytes > limits.recordBytes) {
    const message = `the record has ${bytes} bytes encoded, the limit is ${limits.recordBytes}; split it or raise the server's limit`;
    throw new LogboomError('RECORD_TOO_LARGE', message, { facts: { bytes, bytes_max: limits.recordBytes } });
  }
  if (measuredLabelSet === undefined || limits.labels === undefined) {
    checkCount(measuredAttributeCount, limits.attributesPerRecord, 'attributes');
    checkBytes(measuredAttributeBytes, limits.attributeBytesPerRecord, 'attributes');
    return;
  }
  checkCount(measuredAttributeCount, limits.labels.attributesPerRecord, 'attributes');
  checkCount(measuredLabelSet.count, limits.labels.labelsPerSet, 'labels');
  checkBytes(measuredLabelSet.textBytes, limits.labels.labelBytesPerSet, 'labels');
}

function checkCount(attributes: number, max: number, what: string): void {
  if (attributes <= max) return;
  const message = `the record has ${attributes} ${what}, the limit is ${max}`;
  throw new LogboomError('ATTRIBUTES_TOO_LARGE', message, { facts: { attributes, attributes_max: max } });
}

function checkBytes(bytes: number, max: number, what: string): void {
  if (bytes <= max) return;
  const message = `the record has ${bytes} bytes of ${what}, the limit is ${max}`;
  throw new LogboomError('ATTRIBUTES_TOO_LARGE', message, { facts: { bytes, bytes_max: max } });
}
