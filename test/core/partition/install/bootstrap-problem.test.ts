import { expect, test } from 'vitest';
import { LogboomError, type Reason } from '../../../../src/lib/base/errors.js';
import { DiskError } from '../../../../src/lib/base/ports/disk.js';
import { bootstrapProblemCode } from '../../../../src/core/partition/install/bootstrap-problem.js';

const failed = (reason: Reason, leaderReason?: string): LogboomError =>
  new LogboomError(reason, 'any words', leaderReason === undefined ? {} : { facts: { leader_reason: leaderReason } });
const storeFailed = (cause: Error): LogboomError => new LogboomError('STATE_STORE_FAILED', 'any words', { cause });

test.each([
  ['DISK_FULL', failed('DISK_FULL')],
  ['DISK_FULL', storeFailed(new DiskError('ENOSPC', '/data', 'any words'))],
  ['DISK_FULL', storeFailed(new Error('IO error: 000003.log: No space left on device'))],
  ['LEADER_DAMAGED', failed('REPOSITORY_NOT_CONFIGURED', 'DATA_CORRUPT')],
  ['NO_MAJORITY', failed('SNAPSHOT_NOT_FOUND', 'NO_LEADER')],
  ['NO_MAJORITY', failed('REPOSITORY_NOT_CONFIGURED', 'SNAPSHOT_NOT_CONFIRMED')],
  ['NO_REPOSITORY', failed('REPOSITORY_NOT_CONFIGURED', 'NODE_UNREACHABLE')],
  ['NO_SNAPSHOT', failed('SNAPSHOT_NOT_FOUND', 'NODE_UNREACHABLE')],
  ['OTHER', failed('REPOSITORY_UNAVAILABLE')],
  ['OTHER', new Error('any words')],
])('a failed bootstrap is %s (case %#)', (code, error) => {
  expect(bootstrapProblemCode(error)).toBe(code);
});
