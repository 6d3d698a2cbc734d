/** Stock tools begin the names of their topics with `_`, and every other way to a topic must take such a name. */
import path from 'node:path';
import { expect, test, vi } from 'vitest';
import { methodTable } from '../../../../src/server/api/method-table.js';
import type { Route } from '../../../../src/server/api/routes.js';
import { createTopics, metadata } from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { runHere } from '../../../cli/command-runner.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { linesIn } from '../../export/support.js';
import { commit } from './groups/support.js';
import { startSecuredKafkaNode } from './support/kafka-node.js';
import { fetchOne, produce, textBatch } from './support/record-calls.js';

test('such a topic is read, searched, queried and exported, by the tokens that may', async () => {
  // The last two are also the names of an export's own folder, and of a property of every object.
  const names = ['_schemas', '__debezium-heartbeat.shop', '_logboom', '__proto__'];
  const root = await temporaryDirectory();
  const { node, connect } = await startSecuredKafkaNode(
    {
      owner: { token: 'owner', grants: [{ streams: '_*', rights: ['append', 'read', 'admin'] }], cluster: ['admin'] },
      other: { token: 'other', grants: [{ streams: ['schemas', '_other'], rights: ['read'] }] },
    },
    [`--export-allowed-locations=${root}`],
  );
  const [owner, other] = [await connect('owner'), await connect('other')];
  const runAs = (token: string, args: string[]): ReturnType<typeof runHere> =>
    runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc, LOGBOOM_TOKEN: token } });
  const run = async (...args: string[]): Promise<string> => {
    const { code, text, errors } = await runAs('owner', args);
    expect(code, errors).toBe(0);
    return text;
  };
  await owner.call(createTopics, { topics: names.map((name) => ({ name, numPartitions: 2 })) });
  expect((await owner.call(metadata, { topics: null })).topics.map(({ name }) => name)).toEqual(names.toSorted());

  for (const [index, name] of names.entries()) {
    const line = `record ${index}`;
    await produce(owner, name, textBatch([line]));
    expect((await fetchOne(owner, name, 0)).values).toEqual([line]);
    expect(await commit(owner, { groupId: name }, [[name, 0, 1]])).toEqual([ErrorCode.none]);
    expect(await run('read', name, '-o', 'raw')).toBe(`${line}\n`);
    for (const query of [`topic:${name} record`, `{topic="${name}"}`])
      expect(await run('query', query, '-o', 'raw')).toBe(`${line}\n`);
    expect(await run('search', name, 'record')).toContain(line);
    const select = `SELECT line FROM "${name}"`;
    expect(await run('sql', select, '-o', 'csv')).toContain(line);

    const [lake, location] = [`lake-${index}`, path.join(root, name)];
    await run('export', 'create', lake, '--topic', name, '--to', location, '--format', 'json', '--compression', 'none');
    await run('export', 'flush', lake);
    expect(linesIn(location)).toEqual([line]);

    expect((await fetchOne(other, name, 0)).errorCode).toBe(ErrorCode.topicAuthorizationFailed);
    expect((await runAs('other', ['sql', select])).errors).toContain('PERMISSION_DENIED');
  }
  expect(await run('sql', 'SELECT line FROM _schemas', '-o', 'csv')).toContain('record 0');
  expect(await run('topic', 'ls')).toMatch(/^__proto__ +2 +1 /m);
});

test.each(['CreateStream', 'CreateTopic', 'EnsureTopic'] as const)(
  '%s below feature level 6 names the level, and does not ask a leader that may call the name invalid',
  async (method) => {
    const forward = vi.fn(() => Promise.resolve(Buffer.alloc(0)));
    const route = methodTable[method].route as Route<{ name: string }>;
    const sendAt = (level: number): Promise<Buffer> => {
      const services = {
        featureLevel: () => level,
        localLimits: { require: () => {} },
        forwarding: { bytes: () => forward },
      };
      return route(services as never, method, forward, { name: '_schemas' })(Buffer.alloc(0), {} as never);
    };
    await expect(sendAt(5)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
    expect(forward).not.toHaveBeenCalled();
    await sendAt(6);
    expect(forward).toHaveBeenCalledOnce();
  },
);
