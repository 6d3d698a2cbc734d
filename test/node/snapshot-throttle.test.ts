/** `snapshots.throttle` decides for how much of the time a node works on its snapshots. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { SnapshotThrottle } from '../../src/core/partition/index.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';

test.each([
  [true, 1 / 8],
  [false, 1],
])('with snapshots.throttle %s, the writer of a snapshot begins with a share of %d', async (isOn, expected) => {
  const repository = `--snapshots-repository=${await temporaryDirectory()}`;
  const flags = ['--partitions=1', repository, '--snapshots-automatic=false', `--snapshots-throttle=${isOn}`];
  const { node, call, append } = await startTestNode({ flags });
  await call('createStream', { name: 's' });
  await append('s', ['line']);
  const share = vi.spyOn(SnapshotThrottle.prototype, 'share', 'get');
  onTestFinished(() => share.mockRestore());
  await expect.poll(() => node.api.call('CreateSnapshot', { partition: 1 }, {})).toBeDefined();
  // A node counts as busy until it has measured its load.
  expect(share.mock.results[0]?.value).toBe(expected);
});
