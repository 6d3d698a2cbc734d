/** What a reader gets of a segment that only the history before a fork has, after one attempt to fetch it has failed. */
import { expect, test, vi } from 'vitest';
import { RemoteReads } from '../../../../src/core/partition/repository/remote-reads.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';

const failing = (reason: LogboomError['reason']) => () => Promise.reject(new LogboomError(reason, 'it fails'));
const file = Uint8Array.of(1, 2, 3);

test.each([
  ['has it', async () => file, file, 0],
  ['does not answer', failing('REPOSITORY_UNAVAILABLE'), 'REPOSITORY_UNAVAILABLE', 0],
  ['lacks it', failing('SNAPSHOT_NOT_FOUND'), 'DATA_CORRUPT', 1],
])('the repository then %s', async (_what, readAny, expected, losses) => {
  const archived = {
    archive: { copiesOf: async () => [] },
    names: { known: async () => undefined, current: async () => undefined },
    isRetired: async () => false,
    suspect: () => {},
    noteLost: vi.fn(),
    readAny,
  };
  const reads = new RemoteReads({ partitionId: 1, archived, segments: { fetch: failing('SEGMENT_UNAVAILABLE') } });
  const reading = reads.readWhole({ id: 7, fromSeq: 0, toSeq: 3 }, new AbortController().signal);
  expect(await reading.catch((error: unknown) => (error as LogboomError).reason)).toEqual(expected);
  expect(archived.noteLost).toHaveBeenCalledTimes(losses);
});
