import { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { appendLines } from '../../../src/cli/input/append-lines.js';
import { AppendCommandTotals } from '../../../src/cli/input/totals.js';
import { streamSource } from '../../../src/cli/input/sources.js';
import { LogboomClient } from '../../../src/client/index.js';
import { FakeServer } from '../../client/fake-server.js';

test('sources wait for room when more is pending than may be', async () => {
  const server = await new FakeServer().start();
  server.add('s');
  const client = new LogboomClient({ address: server.address, codec: 'none' });
  onTestFinished(async () => {
    await client.close();
    await server.stop();
  });
  const open = client.appender.bind(client);
  client.appender = (stream, options) => open(stream, { ...options, pendingRecordsMax: 1 });
  const names = ['a', 'b', 'c', 'd'];
  const sources = names.map((name) => streamSource(name, Readable.from([Buffer.from(`${name}1\n${name}2\n`)]), false));
  const options = {
    producerId: undefined,
    fencingToken: undefined,
    codec: 'none',
    encoding: undefined,
    binary: false,
    longLines: 'fail',
    complete: false,
    onNotice: () => {},
    signal: new AbortController().signal,
    onInterruption: () => {},
    onResumption: () => {},
  } as const;
  await appendLines(client, 's', sources, options, new AppendCommandTotals());
  expect(server.values('s')).toEqual(names.flatMap((name) => [`${name}1`, `${name}2`]));
});
