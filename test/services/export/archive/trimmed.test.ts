/** A node whose retention has deleted records that an export has. */
import path from 'node:path';
import { expect, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { shardName } from '../../../../src/lib/base/shards.js';
import { ExportStores } from '../../../../src/services/export/locations/stores.js';
import { loadConfiguration } from '../../../../src/node/index.js';
import { pagesFrom, recordsOfPages } from '../../../contracts/pagination.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { messageOfBatch, recordOf, storedBatch } from '../../../support/records.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import { archiveService, contextOf } from './bucket.js';

test('every way to read names the export, in which the token of a topic goes on', async () => {
  const allowed = await temporaryDirectory();
  const { api } = (await startTestNode({ flags: [`--export-allowed-locations=${allowed}`] })).node;
  const context = { signal: new AbortController().signal };
  await api.call('CreateTopic', { name: 'web', shards: 2 }, context);
  for (let round = 0; round < 6; round++) {
    const batch = messageOfBatch(storedBatch(0, 0, [recordOf(`${round}a`), recordOf(`${round}b`)]));
    await api.call('Append', { stream: shardName('web', round % 2), batch }, context);
  }
  const { nextPageToken: pageToken } = await api.call('ReadTopic', { topic: 'web', limit: 3 }, context);
  const rest = recordsOfPages([await api.call('ReadTopic', { topic: 'web', pageToken }, context)]);
  await api.call(
    'CreateExport',
    { definition: { name: 'cold', topic: 'web', location: path.join(allowed, 'cold') } },
    context,
  );
  await api.call('FlushExport', { name: 'cold' }, context);
  await api.call('UpdateTopic', { name: 'web', retentionAgeMs: 1000 }, context);
  await expect.poll(async () => (await api.call('ReadTopic', { topic: 'web' }, context)).recordCount).toBe(0);

  const reads = [
    () => api.call('ReadTopic', { topic: 'web', pageToken }, context),
    () => api.call('Read', { stream: 'web#1', fromSeq: 1 }, context),
    () => api.call('GetContext', { stream: 'web', seq: 1 }, context),
    () => api.stream('Tail', { stream: 'web#1', fromSeq: 1 }, context).next(),
    () => api.stream('TailTopic', { topic: 'web', pageToken }, context).next(),
  ];
  for (const read of reads) {
    await expect(read()).rejects.toMatchObject({
      reason: 'RECORD_TRIMMED',
      facts: { archive: 'cold' },
      message: expect.stringContaining('--archive cold') as string,
    });
  }
  const open = vi.spyOn(ExportStores.prototype, 'open');
  const pages = await pagesFrom((request) => api.call('ReadArchive', { ...request, archive: 'cold' }, context), {
    topic: 'web',
    pageToken,
    limit: 2,
  });
  expect(open, 'the marker is read once for a page').toHaveBeenCalledTimes(pages.length);
  expect(rest).toHaveLength(9);
  expect(recordsOfPages(pages)).toEqual(rest);

  // At the archive's end the live store takes over again.
  await api.call('UpdateTopic', { name: 'web', retentionAgeMs: 0 }, context);
  await api.call('Append', { stream: 'web#1', batch: messageOfBatch(storedBatch(0, 0, [recordOf('new')])) }, context);
  const next = await api.call('ReadTopic', { topic: 'web', pageToken: pages.at(-1)!.nextPageToken }, context);
  expect(recordsOfPages([next])).toMatchObject([{ shard: 1, seq: 6, latin1: 'new' }]);
});

test('a coordinator that is silent holds the error up for a limited time, and not at all without locations', async () => {
  const trimmed = new LogboomError('RECORD_TRIMMED', 'gone');
  const silence = (): Promise<never> => new Promise(() => {});
  const catalog = { get: silence, ofTopic: silence };
  const clock = new ManualClock();
  const { configuration } = loadConfiguration({ flags: [] });
  const without = archiveService([], clock, { catalog, configuration });
  expect(await without.pointToExport(trimmed, 'web', contextOf())).toBe(trimmed);

  const pointing = archiveService([], clock, { catalog }).pointToExport(trimmed, 'web', contextOf());
  await clock.advance(3000);
  expect(await pointing).toBe(trimmed);
});
