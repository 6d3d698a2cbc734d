/** The limits of a log file, the same for a node and an agent. */
import { kib, mib, dayMs } from '../base/units.js';

export const logFileLimits = {
  fileBytes: { default: 16 * mib, min: 128 * kib, max: 2 ** 30 },
  fileAgeMs: { default: dayMs, min: 1000, max: 365 * dayMs },
  totalBytes: { default: 512 * mib, min: 384 * kib, max: 2 ** 40 },
} as const;

/** `totalBytes` holds the current file, its compressed copy while that is written, and a rotated file. */
export const filesInTotalMin = 3;

export const rotationIntervalRule = 'must divide a minute, an hour or a day, such as 15min or 6h, or be whole days';

/**
 * Returns the interval in the syntax of rotating-file-stream, or undefined if rotations could not fall on the same
 * times of every day.
 */
export function rotationInterval(ageMs: number): string | undefined {
  if (ageMs % dayMs === 0) return `${ageMs / dayMs}d`;
  const units = [
    ['h', 3_600_000, dayMs],
    ['m', 60_000, 3_600_000],
    ['s', 1000, 60_000],
  ] as const;
  const unit = units.find(([, unitMs, nextMs]) => ageMs % unitMs === 0 && nextMs % ageMs === 0);
  return unit && `${ageMs / unit[1]}${unit[0]}`;
}

/** A longer line is cut for the file and the topic. */
export const lineBytesMax = 32 * kib;

/** The capacity of the file's queue and of the topic's queue. A full queue drops new lines. */
export const queueBytesMax = 4 * mib;
