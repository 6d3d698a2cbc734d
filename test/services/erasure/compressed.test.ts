/** The short form of test/integration/erasure: one node in this process, with a repository. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { eventually } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { callsOf } from '../groups/support.js';
import { filesWith, untilDone } from './support.js';

test('a secret that only decompression reveals is in no file of the node or its repository after an erasure', async () => {
  const root = await temporaryDirectory();
  const flags = [
    `--snapshots-repository=${pathToFileURL(path.join(root, 'repository')).href}`,
    ...['--partitions=1', '--sealing-segment-batches=2', '--sealing-interval-ms=50'],
  ];
  const { node } = await startTestNode({ directory: path.join(root, 'data'), flags });
  const client = new LogboomClient({ address: node.addresses.grpc, codec: 'zstd' });
  onTestFinished(() => client.close());
  const secret = 'correct horse battery staple';
  // A compressor takes the secret's words from the other lines.
  const batch = Array.from({ length: 50 }, (_, at) =>
    at === 30 ? `${secret} Tr0ub4dor` : `battery staple ${at} correct horse`,
  );
  await client.topics.create('web');
  for (let count = 0; count < 5; count++) await client.append('web', batch);
  await eventually(async () => {
    await client.cluster.createSnapshot(1);
    const files = await filesWith(root, secret);
    for (const pattern of [/^data\/wal\//, /^data\/.*\.seg$/, /^repository\/.*\/segments\//])
      expect(files).toContainEqual(expect.stringMatching(pattern));
    const segment = files.find((file) => file.endsWith('.seg'))!;
    expect((await readFile(path.join(root, segment))).includes(secret)).toBe(false);
    // Only a list of words has this spelling.
    expect(await filesWith(root, 'tr0ub0dor')).toContain(segment);
  });

  const { id } = await client.erasures.erase(`{topic="web"} |= "${secret}"`);
  await untilDone(
    callsOf(() => node.api),
    id,
  );
  for (const text of [secret, 'Tr0ub4dor']) expect(await filesWith(root, text)).toEqual([]);
  const lines: string[] = [];
  for await (const { text } of client.read('web')) lines.push(text);
  expect(lines).toEqual(Array.from({ length: 5 }, () => batch.with(30, '')).flat());
});
