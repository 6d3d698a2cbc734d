/** ExportService on a real node: rights, definitions and locations. */
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ExportDefinition } from '../../../src/lib/proto/generated/logboom/v1/exports.js';
import { callsOf, type Call } from '../groups/support.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { appendLines, definitionIn, linesIn, reasonOf } from './support.js';

test("the rights on an export's topic decide, and its group is out of reach", async () => {
  const root = await temporaryDirectory();
  const { node } = await startSecuredNode(
    {
      owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'admin'] }], cluster: ['admin'] },
      reader: { token: 'reader', grants: [{ streams: 't', rights: ['read'] }] },
      admin: { token: 'admin', grants: [{ streams: 't', rights: ['admin'] }] },
      both: { token: 'both', grants: [{ streams: 't', rights: ['read', 'admin'] }] },
      other: { token: 'other', grants: [{ streams: 'u', rights: ['read', 'admin'] }], cluster: ['admin'] },
    },
    [`--export-allowed-locations=${root}`],
  );
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  await as('owner')('CreateTopic', { name: 't' });
  const create = (token: string): Promise<string> =>
    reasonOf(as(token)('CreateExport', { definition: definitionIn(root) }));
  for (const token of ['reader', 'admin', 'other']) expect(await create(token)).toBe('PERMISSION_DENIED');
  expect(existsSync(path.join(root, 'e'))).toBe(false);
  expect(await create('owner')).toBe('OK');

  expect((await as('reader')('ListExports', {})).exports).toMatchObject([{ definition: { name: 'e' } }]);
  expect((await as('reader')('ListExports', { topic: 'u' })).exports).toEqual([]);
  expect((await as('other')('ListExports', {})).exports).toEqual([]);
  expect(await reasonOf(as('reader')('DescribeExport', { name: 'e' }))).toBe('OK');
  expect(await reasonOf(as('other')('DescribeExport', { name: 'e' }))).toBe('EXPORT_NOT_FOUND');

  expect((await as('owner')('ListGroups', {})).groups).toEqual([]);
  expect(await reasonOf(as('owner')('DeleteGroup', { group: '\texport e' }))).toBe('GROUP_NAME_INVALID');

  for (const method of ['PauseExport', 'ResumeExport', 'FlushExport', 'DeleteExport'] as const) {
    const reasons = [];
    for (const token of ['other', 'admin', 'reader', 'both'])
      reasons.push(await reasonOf(as(token)(method, { name: 'e' })));
    expect(reasons, method).toEqual(['EXPORT_NOT_FOUND', 'EXPORT_NOT_FOUND', 'PERMISSION_DENIED', 'OK']);
  }
  expect((await as('owner')('ListExports', {})).exports).toEqual([]);
});

test('definitions and locations that are refused, and objects that are adopted', async () => {
  const top = await temporaryDirectory();
  const [root, outside] = [path.join(top, 'logs'), path.join(top, 'logs-old')];
  for (const directory of [path.join(root, 'used'), outside]) mkdirSync(directory, { recursive: true });
  writeFileSync(path.join(root, 'used', 'notes.txt'), '');
  symlinkSync(outside, path.join(root, 'link'));
  const directory = path.join(root, 'data');
  const { node } = await startTestNode({ directory, flags: [`--export-allowed-locations=${root}`] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 't' });
  const create = (more: Partial<ExportDefinition>, how = {}): Promise<string> =>
    reasonOf(call('CreateExport', { definition: definitionIn(root, more), ...how }));
  const created = await call('CreateExport', { definition: { name: 'a', topic: 't', location: `${root}/a` } });
  expect(created.export).toMatchObject({
    state: 'running',
    lagRecords: 0,
    definition: { format: 'parquet', compression: 'zstd', fileBytes: 2 ** 26, fileAgeMs: 300_000, holdBytes: 2 ** 30 },
  });

  const refusals: [Partial<ExportDefinition>, string][] = [
    [{ name: 'a/b' }, 'INVALID_ARGUMENT'],
    [{ format: 'xml' }, 'INVALID_ARGUMENT'],
    [{ compression: 'snappy' }, 'INVALID_ARGUMENT'],
    [{ fileBytes: 1 }, 'INVALID_ARGUMENT'],
    [{ rawCsv: true }, 'INVALID_ARGUMENT'],
    [{ filter: '{' }, 'QUERY_INVALID'],
    [{ topic: 'none' }, 'STREAM_NOT_FOUND'],
    [{ topic: '@groups' }, 'STREAM_NAME_INVALID'],
    [{ name: 'a' }, 'EXPORT_ALREADY_EXISTS'],
    [{ location: `${root}/a/inner` }, 'EXPORT_LOCATION_UNUSABLE'],
    [{ location: `${root}/used` }, 'EXPORT_LOCATION_UNUSABLE'],
    [{ location: `${root}/../logs-old` }, 'EXPORT_LOCATION_NOT_ALLOWED'],
    [{ location: `${root}/link` }, 'EXPORT_LOCATION_NOT_ALLOWED'],
    [{ location: `${root}/link/deeper` }, 'EXPORT_LOCATION_NOT_ALLOWED'],
    [{ location: `${directory}/wal/e` }, 'EXPORT_LOCATION_NOT_ALLOWED'],
  ];
  for (const [more, reason] of refusals) expect(await create(more), JSON.stringify(more)).toBe(reason);

  // A link that is made later is not followed either.
  const first = await appendLines(call, 't', 'first', 2);
  expect(await create({})).toBe('OK');
  const index = path.join(root, 'e', '_logboom', 'index');
  symlinkSync(outside, index);
  await expect(call('FlushExport', { name: 'e' })).rejects.toThrow(/symbolic link/);
  expect(readdirSync(outside)).toEqual([]);
  rmSync(index);
  await call('FlushExport', { name: 'e' });

  await call('DeleteExport', { name: 'e' });
  const second = await appendLines(call, 't', 'second', 2);
  expect(await create({})).toBe('EXPORT_LOCATION_UNUSABLE');
  expect(await create({ format: 'csv' }, { adopt: true })).toBe('EXPORT_LOCATION_UNUSABLE');
  expect(await create({}, { adopt: true })).toBe('OK');
  await call('FlushExport', { name: 'e' });
  expect(linesIn(path.join(root, 'e'))).toEqual([...first, ...second]);

  expect(await create({ name: 'new' }, { fromNewest: true })).toBe('OK');
  const third = await appendLines(call, 't', 'third', 1);
  await call('FlushExport', { name: 'new' });
  expect(linesIn(path.join(root, 'new'))).toEqual(third);
});

test('a list of more than ten exports causes no warning of a leak', async () => {
  const root = await temporaryDirectory();
  const { node } = await startTestNode({ flags: [`--export-allowed-locations=${root}`] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 't' });
  for (let count = 0; count < 11; count++)
    await call('CreateExport', { definition: definitionIn(root, { name: `e${count}` }) });
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => warn.mockRestore());
  expect((await call('ListExports', {})).exports).toHaveLength(11);
  expect(warn).not.toHaveBeenCalled();
});
