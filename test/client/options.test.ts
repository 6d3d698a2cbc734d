/** Options that the client does not know, wrong values, and other habits from other libraries. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient, noLogger } from '../../src/client/index.js';
import { ServedCommands } from '../cli/served-commands.js';

const served = new ServedCommands(['--partitions=1']);

const counter = {
  name: 'v1',
  initial: () => 0,
  apply: (count: number) => count + 1,
  serialize: String,
  deserialize: Number,
};

function watched(options: object = {}): { client: LogboomClient; warnings: string[] } {
  const warnings: string[] = [];
  const logger = { ...noLogger, warn: (message: string) => void warnings.push(message) };
  const client = new LogboomClient({ address: served.client.address, deadlineMs: 60_000, logger, ...options });
  onTestFinished(() => client.close());
  return { client, warnings };
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

test('an unknown option is accepted, with one warning for each name and place', async () => {
  const { client, warnings } = watched();
  await client.topics.create('once', { numPartitions: 3, retentionMs: 5, unset: undefined } as never);
  for (const text of ['a', 'b']) await client.append('once', [text], { matchSeqNum: 7 } as never);
  await client.appender('once', { matchSeqNum: 7 } as never);
  expect(await all(client.read('once', { limt: 1 } as never))).toHaveLength(2);
  await all(client.search.hits('{topic="once"}', { count: 1 } as never));
  await client.search.labelValues('topic', { count: 1 } as never);
  await client.cluster.limits({ colour: 'red' } as never);
  expect(warnings).toEqual([
    'topics.create() does not know the option "numPartitions": did you mean shards?',
    'topics.create() does not know the option "retentionMs": did you mean retentionAgeMs?',
    'append() does not know the option "matchSeqNum": did you mean expectedNextSeq?',
    'appender() does not know the option "matchSeqNum": did you mean expectedNextSeq?',
    'read() does not know the option "limt": did you mean limit?',
    'search.hits() does not know the option "count": did you mean limit?',
    'search.labelValues() does not know the option "count": did you mean limit?',
    'cluster.limits() does not know the option "colour": it takes signal, deadlineMs',
  ]);
});

test('the names of kafkajs, nats.js and S2 lead to ours, also in nested options', () => {
  const { client, warnings } = watched({
    brokers: [],
    servers: '',
    ssl: true,
    accessToken: 's',
    retry: { retries: 1 },
  });
  client.consume('t', { group: 'g', fromBeginning: true, autoCommit: false, durable_name: 'd' } as never);
  client.tail('t', { seqNum: 1, tailOffset: 1, opt_start_time: 1 } as never);
  expect(warnings.map((warning) => /"(.*)": did you mean (.*)\?/.exec(warning)?.slice(1).join(' '))).toEqual([
    ...['brokers addresses', 'servers addresses', 'ssl tls', 'accessToken token', 'retry.retries retry.attemptsMax'],
    ...['fromBeginning start', 'autoCommit commit', 'durable_name group'],
    ...['seqNum fromSeq', 'tailOffset last', 'opt_start_time sinceMs'],
  ]);
});

test('the name of a last position is told to add 1', async () => {
  const { client, warnings } = watched();
  await client.streams.create('last');
  await client.append('last', ['a'], { expectedRevision: 0, lastSequence: 0, expect: {}, matchSeqNum: 0 } as never);
  expect(warnings.map((warning) => /expectedNextSeq\?.* add 1 /.test(warning))).toEqual([true, true, true, false]);
});

test.each(['appender', 'topicAppender'] as const)(
  '%s warns once of a second argument, but not of an index',
  async (kind) => {
    const { client, warnings } = watched();
    await client.topics.create(kind);
    const appender = await client[kind](kind);
    const append: (record: string, second: unknown) => Promise<unknown> = appender.append.bind(appender);
    await Promise.all(['a', 'b'].map(append));
    expect(warnings).toEqual([]);
    for (const text of ['c', 'd']) await append(text, { expectedNextSeq: 0 });
    expect(warnings).toEqual([expect.stringContaining('ignores its second argument')]);
  },
);

test('a short name is not led to another word', () => {
  const { client, warnings } = watched();
  const signal = AbortSignal.abort();
  client.read('t', { wait: 5, as: 'bytes', limti: 1, since: 1 } as never);
  client.replicatedState('t', { from: 0, time: 1, signal } as never).catch(() => {});
  client.topics.update('t', { name: 'n', count: 2, signal } as never).catch(() => {});
  const unknown = warnings.filter((warning) => warning.includes('does not know'));
  expect(unknown.map((warning) => /did you mean (.*)\?/.exec(warning)?.[1] ?? 'none')).toEqual([
    ...['none', 'none', 'limit', 'sinceMs'],
    ...['none', 'none'],
    ...['none', 'shards'],
  ]);
});

/** Returns the number of parameters of each `Class.method`, as the source declares them. */
function parameterCounts(): Map<string, number> {
  const folder = path.join(import.meta.dirname, '../../src/client');
  const counts = new Map<string, number>();
  for (const file of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.ts')) continue;
    const source = ts.createSourceFile(file, readFileSync(path.join(folder, file), 'utf8'), ts.ScriptTarget.Latest);
    for (const { name, members } of source.statements.filter(ts.isClassDeclaration))
      for (const method of members.filter(ts.isMethodDeclaration))
        counts.set(`${name?.text}.${method.name.getText(source)}`, method.parameters.length);
  }
  return counts;
}

test('every method checks its last parameter and no other, and keeps its name', async () => {
  type Api = Record<string, (...given: unknown[]) => unknown>;
  const { client, warnings } = watched();
  await client.streams.create('every');
  const state = await client.replicatedState('every', counter);
  const consumer = client.consume('every', { group: 'g' });
  await client.close();
  const counts = parameterCounts();
  const withoutOptions = ['constructor', 'close', 'stop', 'commit', 'markProcessed'];
  const signal = AbortSignal.abort();
  let tried = 0;
  for (const [part, shown] of Object.entries({
    client,
    ...Object.fromEntries(Object.entries(client)),
    state,
    consumer,
  })) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(shown)))) {
      if (typeof value !== 'function' || withoutOptions.includes(name)) continue;
      // A client warns only so often.
      const fresh = watched();
      await fresh.client.close();
      const api = { client: fresh.client, ...Object.fromEntries(Object.entries(fresh.client)), state, consumer }[
        part
      ] as unknown as Api;
      const count = counts.get(`${shown.constructor.name}.${name}`)!;
      const given = Array.from({ length: count }, (_, index) => ({ [`at${index}`]: true, signal }));
      await (async () => api[name]!(...given))().catch(() => {});
      const [first] = [...fresh.warnings, ...warnings.splice(0)];
      expect(first).toContain(`${name}() does not know the option "at${count - 1}"`);
      expect(api[name]!.name).toBe(name);
      expect([count - 1, count]).toContain(api[name]!.length);
      tried += 1;
    }
  }
  expect(tried).toBeGreaterThan(120);
});

test('frozen, inherited and computed options work, and the check calls no getter', async () => {
  const { client, warnings } = watched();
  await client.topics.create('shapes', Object.freeze({ shards: 1 }));
  await client.append('shapes', ['a', 'b']);
  expect(await all(client.read('shapes', Object.create({ limit: 1 }) as object))).toHaveLength(1);
  client.consume('shapes', Object.create({ group: 'g' }) as never);
  let calls = 0;
  const computed = {
    get expectedEpoch(): undefined {
      calls += 1;
      return undefined;
    },
    get secret(): never {
      throw new Error('not for the client');
    },
  };
  client.read('shapes', computed);
  expect(calls).toBe(0);
  await client.topics.get('shapes', new AbortController().signal as never);
  client.read('shapes', new Map([['limit', 1]]) as never);
  expect(warnings).toEqual([
    expect.stringContaining('read() does not know the option "secret"'),
    'topics.get(): options must be a plain object, not an AbortSignal',
    'read(): options must be a plain object, not a Map',
  ]);
});

test('the errors of a callback and of an abort stay as they are beside a wrong value', async () => {
  const { client } = watched();
  await client.streams.create('own');
  const state = await client.replicatedState('own', counter);
  const own = new TypeError('of the caller');
  const decide = (): never => {
    throw own;
  };
  await expect(state.update(decide, { deadlineMs: null as never })).rejects.toBe(own);
  const aborted = { signal: AbortSignal.abort(own), reverse: 1 as never };
  await expect(all(client.read('own', aborted))).rejects.toBe(own);
});

test('a state and a consumer check their options, and their own calls cause no warning', async () => {
  const { client, warnings } = watched();
  await client.streams.create('quiet');
  const state = await client.replicatedState('quiet', { ...counter, trim: true });
  await state.update(() => ['a'], { timeout: 5 } as never);
  await state.snapshot();
  const consumer = client.consume('quiet', { group: 'g', untilEnd: true });
  await all(consumer.pages({ recordMax: 1 } as never));
  await all(client.read('quiet', { limit: Infinity }));
  expect(warnings).toEqual([
    'a state\'s update() does not know the option "timeout": did you mean deadlineMs?',
    'a consumer\'s pages() does not know the option "recordMax": did you mean recordsMax?',
  ]);
});

test('a value that fails a call is named, with what is expected', async () => {
  const { client } = watched();
  await client.topics.create('wrong');
  const whole = 'must be a whole number from 0 on';
  await expect(client.topics.create('w', { retentionAgeMs: '7d' as never })).rejects.toThrow(
    new TypeError(`retentionAgeMs ${whole}, in milliseconds, not a string`),
  );
  await expect(client.topics.update('wrong', { shards: -1 })).rejects.toThrow(`shards ${whole}, not -1`);
  await expect(all(client.read('wrong', { fromSeq: 1.5 }))).rejects.toThrow(`fromSeq ${whole}, not 1.5`);
  await expect(client.search.page('{}', { startNanos: 5 as never })).rejects.toThrow('startNanos must be a bigint');
  await expect(client.groups.reset('g', {} as never)).rejects.toThrow('to must be oldest or newest or an object');
  await expect(client.topics.get('wrong', { deadlineMs: '5s' as never })).rejects.toThrow(
    'deadlineMs must be a number',
  );
  expect(() => new LogboomClient({ addresses: 'a:1' as never, logger: noLogger })).toThrow(
    'addresses must be an array',
  );
  expect(() => client.consume('wrong', { groupId: 'g' } as never)).toThrow(/^group must be a string.*groupId/);
  for (const topics of [/^w/, ['wrong', /^w/]])
    expect(() => client.consume(topics as never, { group: 'g' })).toThrow('not a RegExp: for a pattern');
});

test('a wrong value that released clients took still works, and errors of the server stay', async () => {
  const { client, warnings } = watched({ codec: 'gzip', deadlineMs: null });
  await client.topics.create('taken', { ifNotExists: 1 as never });
  await client.append('taken', ['a'], { expectedNextSeq: '0' as never });
  await expect(client.append('taken', ['b'], { expectedNextSeq: '0' as never })).rejects.toMatchObject({
    reason: 'SEQ_MISMATCH',
  });
  expect(await all(client.read('taken', { reverse: 'yes' as never }))).toHaveLength(1);
  expect(warnings).toEqual([
    'new LogboomClient(): codec must be zstd or none, not gzip',
    'topics.create(): ifNotExists must be true or false, not a number',
    'append(): expectedNextSeq must be a whole number from 0 on, not a string',
    'read(): reverse must be true or false, not a string',
  ]);
});

test('without a usable logger, a warning goes to the process', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  watched({ logger: true });
  expect(warn.mock.calls).toEqual([['new LogboomClient(): logger must be an object, not a boolean', 'LogboomWarning']]);
});

test('a search in the place of LogQL is sent to compile()', async () => {
  const { search } = watched().client;
  const advice = {
    reason: 'QUERY_INVALID',
    facts: { line: '1' },
    message: expect.stringContaining('search.compile()') as string,
  };
  await expect(search.page('level:error')).rejects.toMatchObject(advice);
  await expect(search.tail('level:error').next()).rejects.toMatchObject(advice);
  await expect(search.page('{topic=}')).rejects.toThrow(/^(?!.*compile)/);
});

test('readers, tails and consumers give back a stored key, and hits claim none', async () => {
  const { client } = watched();
  await client.topics.create('keyed');
  const appender = await client.topicAppender('keyed');
  await appender.append({ value: 'text', attributes: { 'kafka.key': 'é' } });
  await appender.append({ value: 'bytes', attributes: { 'kafka.key.base64': '/wA=' } });
  await appender.append({ value: 'label', labels: { 'kafka.key': 'first' } });
  await appender.append({ value: 'empty', attributes: { 'kafka.key': '' } });
  await appender.append({ value: 'damaged', attributes: { 'kafka.key.base64': '?' } });
  await appender.append({ value: 'only routed', key: 'k', attributes: { kafka_key: 'no' } });
  const keys = [Buffer.from('é'), Buffer.of(255, 0), Buffer.from('first'), Buffer.alloc(0), undefined, undefined];
  const records = await all(client.readTopic('keyed'));
  const consumed = await all(client.consume('keyed', { group: 'keys', untilEnd: true }));
  const hits = await all(client.search.hits('{topic="keyed"}'));
  for (const found of [records, consumed]) expect(found.map(({ key }) => key)).toEqual(keys);
  // A hit has the same name for the key and for the last record's attribute.
  expect(hits.map((hit) => 'key' in hit)).toEqual(keys.map(() => false));
  let tailed: Buffer | undefined;
  for await (const { key } of client.tail('keyed', { fromSeq: 0 })) {
    tailed = key;
    break;
  }
  expect(tailed).toEqual(keys[0]);
  for (const found of [records[0]!, hits[0]!]) {
    expect(found.toJSON()).not.toHaveProperty('key');
    expect(Object.assign(found, { key: 17 }).key).toBe(17);
  }
});
