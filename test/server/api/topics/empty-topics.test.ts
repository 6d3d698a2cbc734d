/** `newTopics.deleteEmptyAfterMs`: on a real node with a real sender, and at each step of a deletion in a simulated cluster. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { snapshotStreamOf } from '../../../../src/client/state/snapshot-store.js';
import type { StreamsCommand } from '../../../../src/core/streams/index.js';
import type { LogboomError } from '../../../../src/lib/base/errors.js';
import { StreamMethods } from '../../../../src/server/api/streams/stream-service.js';
import { search } from '../../../services/alerts/support.js';
import { definitionIn } from '../../../services/export/support.js';
import { append, callsOf, commitAlone, simulate, TestMember, type Call } from '../../../services/groups/support.js';
import { eventually } from '../../../support/patience.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';

const recordsIn = async (call: Call, prefix: string): Promise<number[]> =>
  (await call('ListStreams', { prefix })).streams.map(({ firstSeq, nextSeq }) => nextSeq - firstSeq);

const topicsOf = async (call: Call): Promise<string[]> => (await call('ListTopics', {})).topics.map(({ name }) => name);

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'OK',
    ({ reason }: LogboomError) => reason,
  );

test('a topic whose records have expired is deleted and audited, and its sender comes back', async () => {
  const location = await temporaryDirectory();
  const flags = [
    '--api-enabled',
    '--new-topics-shards=2',
    '--new-topics-retention-age-ms=1s',
    `--export-allowed-locations=${location}`,
  ];
  let running = await startTestNode({ flags });
  const call = callsOf(() => running.node.api);
  const push = async (): Promise<void> => {
    const url = `${running.node.addresses.api}/v1/topics/web/records`;
    const response = await fetch(url, { method: 'POST', body: 'line\n' });
    expect(await response.json()).toMatchObject({ accepted: 1 });
  };
  await call('EnsureTopic', { name: 'exported' });
  await call('CreateExport', { definition: definitionIn(location, { topic: 'exported' }) });
  await push();
  await running.stop();

  const { directory } = running;
  running = await startTestNode({ flags: [...flags, '--new-topics-delete-empty-after-ms=1s'], directory });
  await push();
  await expect.poll(() => topicsOf(call)).toEqual(['exported']);
  await eventually(async () => {
    const [line = ''] = await search(running.node.api, '{topic="logboom.audit"}');
    expect(JSON.parse(line)).toMatchObject({ action: 'delete', topics: ['web'], cause: 'empty', outcome: 'done' });
  });
  await push();
});

test.each([1, 3])('of topics with %i shards, only the automatic and unused one goes, and not early', (shards) =>
  simulate(
    async ({ call, world }) => {
      const lastOf = (name: string): string => (shards === 1 ? name : `${name}#${shards - 1}`);
      const uses: Record<string, (name: string) => Promise<unknown>> = {
        configured: (name) => call('UpdateTopic', { name, retentionBytes: 0 }),
        consumed: (topic) => commitAlone(call, 'g', { topic, nextSeq: 0 }),
        created: (name) => call('CreateTopic', { name, ifNotExists: true }),
        fenced: (name) => call('UpdateStream', { name: lastOf(name), fencingToken: 'mine' }),
        grown: (name) => call('UpdateTopic', { name, shards: 4 }),
        'logboom.losses': () => Promise.resolve(),
        produced: (name) => call('FenceProducer', { stream: lastOf(name), producerId: 'agent', epoch: 1 }),
        state: async (name) => void (await call('CreateStream', { name: snapshotStreamOf(name, 'v1') })),
        subscribed: (name) => new TestMember(call, 'm', { group: 'h', topics: [name] }).beat(),
      };
      for (const [name, use] of Object.entries(uses)) await call('EnsureTopic', { name }).then(() => use(name));
      await Promise.all([1, 2].map(() => call('EnsureTopic', { name: 'web' })));
      await call('EnsureTopic', { name: snapshotStreamOf('web', 'v1') });
      await append(call, lastOf('web'), 1);
      await world.sleep(7500);
      expect(await recordsIn(call, 'web')).toEqual(Array<number>(shards).fill(0));
      await world.sleep(3000);
      expect(await recordsIn(call, 'web')).toEqual([]);
      expect(await topicsOf(call)).toEqual([...Object.keys(uses), snapshotStreamOf('state', 'v1'), 't'].toSorted());
    },
    { newTopics: { shards, retentionAgeMs: 5000, deleteEmptyAfterMs: 3000 } },
  ),
);

test('by default no topic is deleted', () =>
  simulate(async ({ call, world }) => {
    await call('EnsureTopic', { name: 'web' });
    await world.sleep(5000);
    expect(await topicsOf(call)).toEqual(['t', 'web']);
  }));

/** Holds back the next command of this type for a stream. Resolves with the function that lets it go on. */
function holdBack(method: 'update' | 'remove', stream: string, type: StreamsCommand['type']): Promise<() => void> {
  const { prototype } = StreamMethods;
  const original = prototype[method] as (name: string, command: StreamsCommand) => Promise<never>;
  const spy = vi.spyOn(prototype, method);
  return new Promise((resolve) => {
    spy.mockImplementation(async function (this: StreamMethods, name, command) {
      if (name === stream && command.type === type) {
        spy.mockRestore();
        await new Promise<void>((goOn) => resolve(goOn));
      }
      return original.call(this, name, command);
    });
  });
}

test('a record or a creation just before the deletion keeps a topic of one shard', () => {
  onTestFinished(() => void vi.restoreAllMocks());
  return simulate(
    async ({ call, world }) => {
      for (const name of ['created', 'written']) {
        await call('EnsureTopic', { name });
        const goOn = await holdBack('remove', name, 'delete-empty-topic');
        await (name === 'written' ? append(call, name, 1) : call('CreateTopic', { name }));
        goOn();
      }
      await world.sleep(3000);
      expect([await recordsIn(call, 'created'), await recordsIn(call, 'written')]).toEqual([[0], [1]]);
    },
    { newTopics: { deleteEmptyAfterMs: 500 } },
  );
});

test('at every step, a record keeps the whole topic or is refused, also if the deleting node then dies', () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const cases = [
    ['update', '#2', 'close-empty-shard', '#2', 'OK'],
    ['update', '', 'delete-empty-topic', '', 'OK'],
    ['update', '', 'delete-empty-topic', '#1', 'TOPIC_CHANGE_INTERRUPTED'],
    ['remove', '#1', 'delete-shard', '#1', 'TOPIC_CHANGE_INTERRUPTED'],
    ['remove', '', 'delete-shard', '', 'STREAM_NOT_FOUND'],
  ] as const;
  return simulate(
    async ({ call, world, cluster, router }) => {
      for (const dies of [false, true]) {
        for (const [at, [method, held, type, written, outcome]] of cases.entries()) {
          const name = `case-${at}-${dies}`;
          await call('EnsureTopic', { name });
          const goOn = await holdBack(method, name + held, type);
          expect(await outcomeOf(append(call, name + written, 1)), name).toBe(outcome);
          if (dies) cluster.leaderOf(router().partitionOf(name))!.crash('power', 500);
          else goOn();
          await world.sleep(dies ? 12_000 : 500);
          if (outcome !== 'OK') expect(await recordsIn(call, name), name).toEqual([]);
          expect(await call('EnsureTopic', { name }), name).toMatchObject({ created: outcome !== 'OK' });
          const suffixes = ['', '#1', '#2'];
          for (const suffix of suffixes) await append(call, name + suffix, 1);
          const expected = suffixes.map((suffix) => (suffix === written && outcome === 'OK' ? 2 : 1));
          expect(await recordsIn(call, name), name).toEqual(expected);
        }
      }
    },
    { newTopics: { shards: 3, deleteEmptyAfterMs: 500 } },
  );
});
