/** From the finding in `status` to a stream that has the right time again. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { nodeClock } from '../../src/lib/platform/node-clock.js';
import { startTestNode } from '../support/test-node.js';
import { runHere } from './command-runner.js';

const yearMs = 365 * 86_400_000;

test('status names streams with a time in the future, and reset-time repairs them', async () => {
  let aheadMs = 0;
  const clock = { ...nodeClock, wallMs: () => Date.now() + aheadMs };
  const { node, call, append } = await startTestNode({ start: { environment: { clock } } });
  const address = node.addresses.grpc;
  const client = new LogboomClient({ address });
  onTestFinished(() => client.close());
  const run = (...args: string[]) => runHere(args, { env: { LOGBOOM_ADDRESS: address } });
  const ahead = async () => (await client.cluster.diagnose()).findings.find(({ code }) => code === 'APPEND_TIME_AHEAD');

  for (const name of ['wrong', 'right']) await call('createStream', { name });
  aheadMs = yearMs;
  await append('wrong', ['a']);
  // The server's clock is not set yet.
  expect((await run('stream', 'reset-time', 'wrong')).errors).toContain('APPEND_TIME_AHEAD');
  aheadMs = 0;
  await append('right', ['b']);
  expect(await ahead()).toMatchObject({ details: { streams: '1' } });
  expect((await run('status')).text).toContain('logboom stream reset-time --all');

  expect((await run('stream', 'reset-time')).code).toBe(2);
  expect((await run('stream', 'reset-time', '--all', '--dry-run')).text).toMatch(/^wrong: would be .*\n$/);
  expect(await ahead()).toBeDefined();
  expect((await run('stream', 'reset-time', '--all')).text).toMatch(/^wrong: was set back .*\n$/);
  expect(await ahead()).toBeUndefined();
  await append('wrong', ['c']);
  const untilSoon = new Date(Date.now() + 3_600_000).toISOString();
  expect((await run('read', 'wrong', '--until', untilSoon, '--output', 'raw')).text).toBe('a\nc\n');

  // The name of a topic means all its shards, also when the first one is right.
  await client.topics.create('web', { shards: 3 });
  aheadMs = yearMs;
  for (const shard of ['web#1', 'web#2']) await append(shard, ['d']);
  aheadMs = 0;
  expect((await run('stream', 'reset-time', 'web#2', '--dry-run')).text).toMatch(/^web#2: would be .*\n$/);
  expect((await run('stream', 'reset-time', 'web', 'web#1')).text).toMatch(/^web#1: was set .*\nweb#2: was set .*\n$/);
  expect(await ahead()).toBeUndefined();
});
