import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient, type TopicInfo } from '../../../../src/client/index.js';
import { loadConfiguration } from '../../../../src/server/config/index.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';

/** Stands for a cluster that an older node holds at its level. */
const build = vi.hoisted(() => ({ level: undefined as number | undefined }));
vi.mock('../../../../src/core/metadata/feature-level.js', async (original) => {
  const real = await original<{ supportedFeatureLevel: number }>();
  return {
    ...real,
    get supportedFeatureLevel() {
      return build.level ?? real.supportedFeatureLevel;
    },
  };
});

function clientOf({ node }: TestNode): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc, retry: { attemptsMax: 1 } });
  onTestFinished(() => client.close());
  return client;
}

/** One text if the topic and all of its shards agree. */
const limitsOf = (topic: TopicInfo): string =>
  [
    ...new Set([topic, ...topic.shards].map(({ localAgeMs = '-', localBytes = '-' }) => `${localAgeMs} ${localBytes}`)),
  ].join();

const withRepository = async (): Promise<string[]> => [
  '--partitions=2',
  `--snapshots-repository=${await temporaryDirectory()}`,
];

test('the limits reach all shards, survive other changes and a restart, and can be removed', async () => {
  const flags = await withRepository();
  const before = await startTestNode({ flags });
  const first = clientOf(before);
  expect(limitsOf(await first.topics.create('web', { localAgeMs: 5000 }))).toBe('5000 -');
  expect(limitsOf(await first.topics.update('web', { shards: 3, localBytes: 2 ** 40 }))).toBe(`5000 ${2 ** 40}`);
  await first.topics.update('web', { time: 'auto', retentionAgeMs: 1000 });
  await expect(
    first.topics.create('web', { shards: 3, time: 'auto', retentionAgeMs: 1000, localAgeMs: 0 }),
  ).rejects.toMatchObject({ reason: 'STREAM_ALREADY_EXISTS' });
  await expect(first.streams.update('web#1', { localAgeMs: 0 })).rejects.toMatchObject({ reason: 'STREAM_IS_SHARD' });
  expect(await first.streams.create('plain', { localBytes: 7 })).toMatchObject({ localBytes: 7 });
  await first.streams.update('plain', { localBytes: 0, localAgeMs: 9 });
  await expect(first.streams.update('@groups', { localBytes: 7 })).rejects.toMatchObject({
    reason: 'STREAM_NOT_FOUND',
  });
  await before.stop();

  const { topics } = clientOf(await startTestNode({ flags, directory: before.directory }));
  expect(limitsOf(await topics.get('plain'))).toBe('9 -');
  expect(limitsOf(await topics.get('web'))).toBe(`5000 ${2 ** 40}`);
  expect(limitsOf(await topics.update('web', { localAgeMs: 0 }))).toBe(`- ${2 ** 40}`);
  expect(limitsOf(await topics.update('web', { localBytes: 0 }))).toBe('- -');
});

test('a new topic takes the default for each limit that it does not name, and no other topic does', async () => {
  const flags = await withRepository();
  const before = await startTestNode({ flags });
  expect(limitsOf(await clientOf(before).topics.create('old'))).toBe('- -');
  await before.stop();

  const defaults = ['--new-topics-local-age-ms=2s', '--new-topics-local-bytes=1KiB', '--new-topics-shards=2'];
  const { topics } = clientOf(await startTestNode({ flags: [...flags, ...defaults], directory: before.directory }));
  expect(limitsOf(await topics.create('old'))).toBe('- -');
  expect(limitsOf(await topics.create('named'))).toBe('2000 1024');
  expect(limitsOf(await topics.create('named'))).toBe('2000 1024');
  expect(limitsOf(await topics.ensure('sent-to'))).toBe('2000 1024');
  expect(limitsOf(await topics.create('half', { localAgeMs: 0 }))).toBe('- 1024');
  expect(limitsOf(await topics.create('off', { localAgeMs: 0, localBytes: 0 }))).toBe('- -');
  expect(limitsOf(await topics.ensure('logboom.losses'))).toBe('- -');
});

test.each([
  ['REPOSITORY_NOT_CONFIGURED', 3],
  ['FEATURE_LEVEL_UNSUPPORTED', 2],
])('a limit is refused with %s, and asking for none is not', async (reason, level) => {
  build.level = level;
  onTestFinished(() => void (build.level = undefined));
  const flags = level === 2 ? [...(await withRepository()), '--new-topics-local-age-ms=2s'] : ['--partitions=1'];
  const { topics, streams } = clientOf(await startTestNode({ flags }));
  expect(limitsOf(await topics.ensure('one'))).toBe('- -');
  await topics.create('two', { shards: 2, localAgeMs: 0 });
  for (const limit of [{ localAgeMs: 1 }, { localBytes: 1 }]) {
    await expect(topics.create('new', limit)).rejects.toMatchObject({ reason });
    await expect(streams.create('new', limit)).rejects.toMatchObject({ reason });
    await expect(topics.update('two', limit)).rejects.toMatchObject({ reason });
    await expect(streams.update('one', limit)).rejects.toMatchObject({ reason });
  }
  await expect(topics.get('new')).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  for (const name of ['one', 'two'])
    expect(limitsOf(await topics.update(name, { localAgeMs: 0, localBytes: 0 }))).toBe('- -');
});

test('a default without a repository is refused at the start', () => {
  expect(() => loadConfiguration({ flags: ['--new-topics-local-bytes=1GiB'] })).toThrow(
    /newTopics.localBytes is set, and snapshots.repository is not/,
  );
});
