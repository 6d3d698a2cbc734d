import { describe, expect, test } from 'vitest';
import { noFloors } from '../../../../src/core/disk-space/rule.js';
import { InvariantViolation } from '../../../../src/lib/base/assert.js';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import type { Reason } from '../../../../src/lib/base/errors.js';
import { AppendAdmission } from '../../../../src/server/api/common/admission.js';

function reasonOf(call: () => unknown): Reason | undefined {
  try {
    call();
  } catch (error) {
    if (isLogboomError(error)) return error.reason;
    throw error;
  }
  return undefined;
}

describe('appends', () => {
  const make = (): AppendAdmission => new AppendAdmission({ inFlightBytesMax: 100, inFlightItemsMax: 3 });

  test('that are small find room while large ones fill the window', () => {
    const admission = new AppendAdmission({ inFlightBytesMax: 64 << 20, inFlightItemsMax: 1000 });
    admission.admit(64 << 20)();
    while (reasonOf(() => admission.admit(1 << 20)) === undefined);
    expect(admission.inFlight).toEqual({ bytes: 62 << 20, items: 62 });
    expect(reasonOf(() => admission.admit(64 << 10))).toBeUndefined();
  });

  test('are refused with a hint when bytes or items are full, and taken again afterwards', () => {
    const admission = make();
    const release = admission.admit(60);
    try {
      admission.admit(41);
      expect.unreachable();
    } catch (error) {
      expect(error).toMatchObject({
        reason: 'QUEUE_FULL',
        retryAfterMs: 20,
        facts: { limit: 'append.inFlightBytes', used: 60, max: 100 },
      });
    }
    const others = [admission.admit(40), admission.admit(0)];
    expect(reasonOf(() => admission.admit(0))).toBe('QUEUE_FULL');
    for (const done of [release, ...others]) done();
    expect(admission.inFlight).toEqual({ bytes: 0, items: 0 });
    admission.admit(100)();
  });

  test('give back once', () => {
    const release = make().admit(1);
    release();
    expect(release).toThrow(InvariantViolation);
  });

  test('are refused while the disk is full, and when the node stops', async () => {
    const space = { isFull: true, freeBytes: 5, floors: { ...noFloors, appends: 10 } };
    const admission = new AppendAdmission({ inFlightBytesMax: 100, inFlightItemsMax: 3, space });
    expect(reasonOf(() => admission.admit(1))).toBe('DISK_FULL');
    expect(reasonOf(() => admission.requireDiskSpace())).toBe('DISK_FULL');
    space.freeBytes = 11;
    expect(() => admission.admit(1)).toThrow(/fell below .*\(10\) and is now 11 bytes.*a quarter above/);
    space.isFull = false;
    const release = admission.admit(1);
    let drained = false;
    const closed = admission.close().then(() => (drained = true));
    expect(reasonOf(() => admission.admit(1))).toBe('SHUTTING_DOWN');
    await Promise.resolve();
    expect(drained).toBe(false);
    release();
    await closed;
    await admission.close();
  });
});
