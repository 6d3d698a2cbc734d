/** Bounds of read requests. A value out of range is not clamped, but rejected with the field's name. */
import { LogboomError } from '../../../lib/base/errors.js';
import { readLimits } from '../common/limits.js';

export function pageLimit(limit: number | undefined): number {
  return inRange('limit', limit ?? readLimits.recordsDefault, 1, readLimits.recordsMax);
}

export function pageBytes(maxBytes: number | undefined): number {
  return inRange('max_bytes', maxBytes ?? readLimits.bytesDefault, readLimits.bytesMin, readLimits.bytesMax);
}

/** @throws LogboomError INVALID_ARGUMENT */
export function inRange(field: string, value: number, min: number, max: number): number {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw new LogboomError('INVALID_ARGUMENT', `${field} is ${value}; it must be ${min} to ${max}.`, {
    facts: { field, value, min, max },
  });
}
