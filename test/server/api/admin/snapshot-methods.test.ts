import { expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { SnapshotMethods, type SnapshotParts } from '../../../../src/server/api/admin/snapshot-methods.js';

test('a stop waited for a snapshot that somebody had asked for, and for a repository that does not answer', async () => {
  const never = (): Promise<never> => new Promise(() => {});
  const methods = new SnapshotMethods({
    replicaOf: () =>
      ({ snapshot: never, trim: never, status: {} }) as unknown as ReturnType<SnapshotParts['replicaOf']>,
    repository: { readable: () => ({ manifests: never }) } as unknown as SnapshotParts['repository'],
  });
  const stop = new AbortController();
  const calls = [
    methods.create({ partition: 1 }, stop),
    methods.trim({ partition: 1, dryRun: true }, stop),
    methods.list({ partition: 1 }, stop),
  ];
  const ended = Promise.allSettled(calls);
  const reason = new LogboomError('SHUTTING_DOWN', 'the node stops');
  stop.abort(reason);
  expect(await ended).toEqual(calls.map(() => ({ status: 'rejected', reason })));
});
