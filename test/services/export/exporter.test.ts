/** The exporter on a real node: cutting, a topic that changes, a store that is away, retention, and restores. */
import { renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { LeaderTerm } from '../../../src/server/api/leader-term.js';
import { PooledFileWriters } from '../../../src/services/export/files/writer.js';
import { ShardStep } from '../../../src/services/export/shard/steps.js';
import { loadConfiguration, restoreNode, withRepository } from '../../../src/node/index.js';
import { FileObjectStore } from '../../../src/core/object-store/file.js';
import { nodeClock } from '../../../src/lib/platform/node-clock.js';
import { runHere } from '../../cli/command-runner.js';
import { callsOf, type Call } from '../groups/support.js';
import { isTieredRun } from '../../support/sealing/sealed-run.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { appendLines, definitionIn, linesIn, objectsIn, reasonOf } from './support.js';
import { eventually } from '../../support/patience.js';

const name = 'e';

async function start(): Promise<{
  root: string;
  place: string;
  call: Call;
  metrics: () => Promise<string>;
  address: string;
}> {
  const root = await temporaryDirectory();
  const { node, metrics } = await startTestNode({ flags: [`--export-allowed-locations=${root}`] });
  return { root, place: path.join(root, name), call: callsOf(() => node.api), metrics, address: node.addresses.grpc };
}

const findingsOf = async (call: Call): Promise<string[]> =>
  (await call('Diagnose', {})).findings.map(({ code }) => code).filter((code) => code.startsWith('EXPORT_'));

test('files are cut by size and by age, and follow a topic that grows or is created again', async () => {
  const { root, place, call, address } = await start();
  await call('CreateTopic', { name: 't' });
  const lines = await appendLines(call, 't', 'a', 25);
  await call('CreateExport', { definition: definitionIn(root, { fileBytes: 1024 }) });
  await call('CreateExport', { definition: definitionIn(root, { name: 'aged', fileAgeMs: 1000, filter: '|= " 7 "' }) });
  // Ten records fill a file, and the last five wait.
  await expect.poll(async () => (await call('DescribeExport', { name })).export?.lagRecords).toBe(5);
  expect(objectsIn(place)).toHaveLength(2);
  await expect.poll(() => linesIn(path.join(root, 'aged'))).toEqual([lines[7]]);

  await call('UpdateTopic', { name: 't', shards: 3 });
  lines.push(...(await appendLines(call, 't#2', 'b', 3)));
  expect((await call('FlushExport', { name })).export).toMatchObject({ lagRecords: 0, objects: 4 });

  await appendLines(call, 't', 'never exported', 1);
  const { streamEpoch } = (await call('DescribeExport', { name })).shards[0] ?? {};
  await call('DeleteTopic', { name: 't' });
  await call('CreateTopic', { name: 't' });
  lines.push(...(await appendLines(call, 't', 'c', 2)));
  await call('FlushExport', { name });
  expect(linesIn(place)).toEqual(lines.toSorted());
  const [shard] = (await call('DescribeExport', { name })).shards;
  expect(shard).toMatchObject({ nextSeq: 2, gaps: [{ streamEpoch, firstSeq: 25 }] });
  expect(shard?.gaps[0]?.endSeq).toBeUndefined();
  await expect.poll(() => findingsOf(call)).toContain('EXPORT_GAP');
  const { text } = await runHere(['export', 'describe', name], { env: { LOGBOOM_ADDRESS: address } });
  expect(text).toMatch(/the topic was deleted.* sent again are in the export twice/);
});

test('after the clock has gone back, a file is still written only once in its age', async () => {
  const { root, place, call } = await start();
  await call('CreateTopic', { name: 't' });
  const clock = vi.spyOn(nodeClock, 'wallMs').mockImplementation(() => Date.now() + 86_400_000);
  const lines = await appendLines(call, 't', 'a', 2);
  clock.mockRestore();
  await call('CreateExport', { definition: definitionIn(root) });
  await call('CreateExport', { definition: definitionIn(root, { name: 'aged', fileAgeMs: 2000 }) });
  await expect.poll(() => linesIn(path.join(root, 'aged'))).toEqual(lines);
  expect(objectsIn(place)).toEqual([]);
});

test('retention waits up to the hold while the store is away; the failure and the gap are reported', async () => {
  const { root, place, call, metrics } = await start();
  await call('CreateTopic', { name: 't' });
  await call('CreateExport', { definition: definitionIn(root, { holdBytes: 1100 }) });
  renameSync(place, `${place}-away`);
  // Ten records of 104 stored bytes fit into the hold.
  const lines = await appendLines(call, 't', 'a', 14);
  await call('UpdateTopic', { name: 't', retentionBytes: 200 });
  await expect.poll(async () => (await call('GetStream', { name: 't' })).stream?.firstSeq).toBe(4);
  expect(await reasonOf(call('FlushExport', { name }))).toBe('EXPORT_FAILED');
  await expect.poll(() => findingsOf(call)).toEqual(['EXPORT_FAILING', 'EXPORT_GAP']);
  const text = await metrics();
  for (const [metric, value] of Object.entries({ lag_records: 10, lost_records: 4, failing_shards: 1 }))
    expect(text).toContain(`logboom_export_${metric}{export="e",topic="t"} ${value}\n`);
  expect(text).toMatch(/logboom_export_failures_total\{export="e"\} [1-9]/);

  await call('PauseExport', { name });
  renameSync(`${place}-away`, place);
  await expect(call('FlushExport', { name })).rejects.toThrow(/paused/);
  await expect.poll(() => findingsOf(call)).toEqual(['EXPORT_GAP', 'EXPORT_PAUSED']);
  expect(objectsIn(place)).toEqual([]);
  await call('ResumeExport', { name });
  expect((await call('FlushExport', { name })).export).toMatchObject({ state: 'running', lostRecords: 4, error: '' });
  expect(linesIn(place)).toEqual(lines.slice(4).toSorted());
  expect((await call('DescribeExport', { name })).shards[0]?.gaps).toMatchObject([{ firstSeq: 0, endSeq: 4 }]);
  await expect.poll(async () => (await call('GetStream', { name: 't' })).stream?.firstSeq).toBe(13);

  await call('DeleteExport', { name });
  await expect.poll(metrics).not.toContain('logboom_export_lag_records{');
  expect(await findingsOf(call)).toEqual([]);
});

test('a file is stored although retention deletes its records while it is built', async () => {
  const { root, place, call } = await start();
  await call('CreateTopic', { name: 't' });
  await call('CreateExport', { definition: definitionIn(root, { holdBytes: 0 }) });
  const lines = await appendLines(call, 't', 'a', 3);
  const open = vi.spyOn(PooledFileWriters.prototype, 'open');
  open.mockImplementationOnce(function (this: PooledFileWriters, ...request) {
    open.mockRestore();
    const writer = this.open(...request);
    const finish = writer.finish.bind(writer);
    writer.finish = async (object) => {
      lines.push(...(await appendLines(call, 't', 'b', 1)));
      await call('UpdateTopic', { name: 't', retentionBytes: 200 });
      await eventually(async () => expect((await call('GetStream', { name: 't' })).stream?.firstSeq).toBe(3));
      return finish(object);
    };
    return writer;
  });
  await call('FlushExport', { name });
  expect((await call('FlushExport', { name })).export).toMatchObject({ lostRecords: 0 });
  expect(linesIn(place)).toEqual(lines);
});

test('a worker that reaches its time limit is a failure of the export', async () => {
  const { root, call } = await start();
  await call('CreateTopic', { name: 't' });
  await call('CreateExport', { definition: definitionIn(root) });
  await appendLines(call, 't', 'a', 1);
  vi.spyOn(PooledFileWriters.prototype, 'open').mockImplementation(() => {
    throw new LogboomError('DEADLINE_EXCEEDED', 'more than query.timeoutMs');
  });
  await expect(call('FlushExport', { name })).rejects.toThrow(/cannot be flushed: more than query.timeoutMs/);
});

test('a file with the wrong range stops its partition, and is not uploaded', async () => {
  const { root, place, call } = await start();
  await call('CreateTopic', { name: 't' });
  await appendLines(call, 't', 'a', 2);
  const open = vi.spyOn(PooledFileWriters.prototype, 'open');
  open.mockImplementationOnce(function (this: PooledFileWriters, spec, shard, fromSeq) {
    open.mockRestore();
    return this.open(spec, shard, fromSeq + 1);
  });
  await call('CreateExport', { definition: definitionIn(root, { fileAgeMs: 1000 }) });
  const stopped = async (): Promise<string> =>
    JSON.stringify((await call('Diagnose', {})).findings.filter(({ code }) => code === 'REPLICA_FAULT'));
  await expect.poll(stopped).toContain('begins at 1, not at 0');
  expect(objectsIn(place)).toEqual([]);
});

// In the tiered run, a snapshot would make the put that is held here.
test.skipIf(isTieredRun).each(['_logboom/claims/', '_logboom/index/'])(
  'the writer of a deleted export, held at %s, adds no object beside those of the one that has adopted them',
  async (folder) => {
    const { root, place, call } = await start();
    await call('CreateTopic', { name: 't' });
    await call('CreateExport', { definition: definitionIn(root) });
    const lines = await appendLines(call, 't', 'a', 2);
    const take = vi.spyOn(ShardStep.prototype, 'take');
    let goOn: (() => void) | undefined;
    const putIfAbsent = Reflect.get(FileObjectStore.prototype, 'putIfAbsent');
    const put = vi.spyOn(FileObjectStore.prototype, 'putIfAbsent');
    put.mockImplementation(async function (this: FileObjectStore, ...request) {
      if (!request[0].startsWith(folder)) return putIfAbsent.apply(this, request);
      put.mockRestore();
      await new Promise<void>((resolve) => (goOn = resolve));
      return this.putIfAbsent(...request);
    });
    const flushed = reasonOf(call('FlushExport', { name }));
    await expect.poll(() => goOn).toBeDefined();
    await call('DeleteExport', { name });
    expect(await flushed).toBe('EXPORT_NOT_FOUND');

    lines.push(...(await appendLines(call, 't', 'b', 2)));
    await call('CreateExport', { definition: definitionIn(root), adopt: true });
    await call('FlushExport', { name });
    goOn?.();
    await Promise.all(take.mock.results.map(({ value }) => value as Promise<unknown>));
    expect(linesIn(place)).toEqual(lines);
    expect((await call('ReadArchive', { archive: name, topic: 't' })).recordCount).toBe(4);
  },
);

test('adopted objects are continued at their end, and only what retention has deleted since is a gap', async () => {
  const { root, place, call } = await start();
  const adopt = async (): Promise<unknown> => {
    await call('CreateExport', { definition: definitionIn(root), adopt: true });
    await call('FlushExport', { name });
    const { shards } = await call('DescribeExport', { name });
    await call('DeleteExport', { name });
    return shards[0]?.gaps;
  };
  await call('CreateTopic', { name: 't' });
  await appendLines(call, 't', 'left out', 2);
  await call('CreateExport', { definition: definitionIn(root), fromNewest: true });
  const first = await appendLines(call, 't', 'a', 2);
  await call('FlushExport', { name });
  await call('DeleteExport', { name });
  expect(await adopt()).toEqual([]);

  const second = await appendLines(call, 't', 'b', 4);
  await call('UpdateTopic', { name: 't', retentionBytes: 200 });
  await expect.poll(async () => (await call('GetStream', { name: 't' })).stream?.firstSeq).toBe(7);
  expect(await adopt()).toMatchObject([{ firstSeq: 4, endSeq: 7 }]);
  expect(linesIn(place)).toEqual([...first, second[3]]);
});

// It chooses what its snapshots hold, and the tiered run takes more.
test.skipIf(isTieredRun)(
  'after a restore, and after a second one of the same snapshots, each record is in one object',
  async () => {
    const root = await temporaryDirectory();
    const place = path.join(root, name);
    const url = pathToFileURL(path.join(root, 'snapshots')).href;
    const flags = [`--export-allowed-locations=${root}`];
    const first = await startTestNode({ flags: [...flags, `--snapshots-repository=${url}`] });
    const before = callsOf(() => first.node.api);
    // The positions are in partition 1, whose snapshot is the earlier one.
    const { topic } = await before('CreateTopic', { name: 't', shards: 2 });
    expect(topic?.shards.map(({ partition }) => partition)).toEqual([1, 2]);
    await before('CreateExport', { definition: definitionIn(root) });
    const lines = await appendLines(before, 't', 'in the snapshot', 2);
    // A node serves before it has reached its repository.
    await eventually(() => before('ListSnapshots', { partition: 1 }));
    await before('CreateSnapshot', { partition: 1 });
    lines.push(...(await appendLines(before, 't', 'lost by the restore', 2)));
    lines.push(...(await appendLines(before, 't#1', 'exported', 2)));
    await before('FlushExport', { name });
    lines.push(...(await appendLines(before, 't#1', 'half exported', 2)));
    await before('FlushExport', { name });
    lines.push(...(await appendLines(before, 't#1', 'not exported', 2)));
    await before('CreateSnapshot', { partition: 2 });
    await first.stop();
    // As if the node had died between the index entry and the data object.
    rmSync(path.join(place, objectsIn(place).findLast((object) => object.includes('/001-')) ?? ''));

    for (const attempt of ['restored', 'restored-again']) {
      const directory = path.join(root, attempt);
      const { signal } = new AbortController();
      const { configuration } = loadConfiguration({
        flags: [`--data-dir=${directory}`, '--partitions=2', '--wal-segment-bytes=32MiB'],
      });
      const sourceClusterId = first.node.clusterId;
      const options = { sourceClusterId, joinPlan: undefined, without: [], allowMissing: false, signal };
      await withRepository(url, { signal, writes: true }, (repository, environment) =>
        restoreNode(environment, repository, configuration, options),
      );
      const { node, stop } = await startTestNode({ directory, flags });
      const call = callsOf(() => node.api);
      for (const stream of ['t', 't#1']) lines.push(...(await appendLines(call, stream, attempt, 3)));
      expect((await call('FlushExport', { name })).export).toMatchObject({ lagRecords: 0, lostRecords: 0 });
      expect(linesIn(place)).toEqual(lines.toSorted());
      // The archive is the history of this cluster: without what the restore has lost.
      const page = await call('ReadArchive', { archive: name, topic: 't' });
      expect(page.recordCount).toBe(2 + 3 + (6 + 3));
      await stop();
    }
  },
);

test('the gauges of an export end with the term, and the next term reports them again', async () => {
  const { root, call, metrics } = await start();
  await call('CreateTopic', { name: 't' });
  await call('CreateExport', { definition: definitionIn(root) });
  await expect.poll(metrics).toContain('logboom_export_paused{');
  const deposed = vi.spyOn(LeaderTerm.prototype, 'isLeader', 'get').mockReturnValue(false);
  onTestFinished(() => deposed.mockRestore());
  await expect.poll(metrics).not.toContain('logboom_export_paused{');
  deposed.mockRestore();
  await expect.poll(metrics).toContain('logboom_export_paused{');
});
