/** Two copies of a node export to one location: a backup that is put back, and a clone. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { FileObjectStore } from '../../../src/core/object-store/file.js';
import { ObjectStoreError } from '../../../src/core/object-store/index.js';
import { nodeClock } from '../../../src/lib/platform/node-clock.js';
import type { ExportDefinition } from '../../../src/lib/proto/generated/logboom/v1/exports.js';
import { loadConfiguration, restoreNode, withRepository } from '../../../src/node/index.js';
import { Exporter } from '../../../src/services/export/shard/exporter.js';
import { eventually } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { isTieredRun } from '../../support/sealing/sealed-run.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { untilDone } from '../erasure/support.js';
import { callsOf, type Call } from '../groups/support.js';
import { appendLines, definitionIn, linesIn, objectsIn } from './support.js';

const name = 'e';
const refusal = /has other records under the seqs of stream "t": a backup was put back.*another location/;

/** The original has exported two records, and had two more when it was copied. Both run. */
async function twoCopies(definition: Partial<ExportDefinition> = {}) {
  const root = await temporaryDirectory();
  const start = async (directory: string, ...more: string[]) => {
    const flags = [`--export-allowed-locations=${root}`, ...more];
    const started = await startTestNode({ directory: path.join(root, directory), flags });
    const call = callsOf(() => started.node.api);
    const flush = () => call('FlushExport', { name });
    const append = (tag: string, count: number) => appendLines(call, 't', tag, count);
    return { ...started, call, flush, append };
  };
  const first = await start('original');
  await first.call('CreateTopic', { name: 't' });
  await first.call('CreateExport', { definition: definitionIn(root, definition) });
  const shared = await first.append('exported', 2);
  await first.flush();
  shared.push(...(await first.append('waiting', 2)));
  await first.stop();
  cpSync(path.join(root, 'original'), path.join(root, 'copy'), { recursive: true });
  const [original, copy] = await Promise.all([start('original'), start('copy')]);

  /** Begins an epoch at the copy's present end, which is later than the point where the two parted. */
  const restoreCopy = async () => {
    await copy.stop();
    const url = pathToFileURL(path.join(root, 'snapshots')).href;
    const source = await start('copy', `--snapshots-repository=${url}`);
    for (const partition of [1, 2]) await eventually(() => source.call('CreateSnapshot', { partition }));
    await source.stop();
    const flags = [`--data-dir=${path.join(root, 'restored')}`, '--partitions=2', '--wal-segment-bytes=17MiB'];
    const { signal } = new AbortController();
    const options = { sourceClusterId: source.node.clusterId, joinPlan: undefined, without: [], allowMissing: false };
    await withRepository(url, { signal, writes: true }, (repository, environment) =>
      restoreNode(environment, repository, loadConfiguration({ flags }).configuration, { ...options, signal }),
    );
    return start('restored');
  };
  return { root, place: path.join(root, name), shared, original, copy, restoreCopy };
}

const contentsOf = (place: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(place, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => path.join(entry.parentPath, entry.name))
      .map((file) => [file, readFileSync(file, 'hex')]),
  );

const lastClaimIn = (place: string): string =>
  Object.keys(contentsOf(path.join(place, '_logboom', 'claims')))
    .sort()
    .at(-1)!;

async function archiveOf(call: Call, archive = name): Promise<string[]> {
  const { batches } = await call('ReadArchive', { archive, topic: 't', acceptCodecs: [] });
  // Each line follows its length, 100, which reads as a `d`.
  return batches.flatMap(
    ({ batch }) =>
      Buffer.from(batch?.records ?? [])
        .toString()
        .match(/(?<=d)[a-z]+ t \d+ x+/g) ?? [],
  );
}

/** Makes the puts below a folder fail, until the returned function is called. */
function failAt(folder: string): () => void {
  const putIfAbsent = Reflect.get(FileObjectStore.prototype, 'putIfAbsent');
  const put = vi.spyOn(FileObjectStore.prototype, 'putIfAbsent');
  onTestFinished(() => put.mockRestore());
  put.mockImplementation(function (this: FileObjectStore, ...request) {
    return request[0].startsWith(folder) ? Promise.reject(new Error('interrupted')) : putIfAbsent.apply(this, request);
  });
  return () => put.mockRestore();
}

// The tiered run gives every data directory a repository of its own.
describe.skipIf(isTieredRun)('two copies of a node', () => {
  test.each([
    ...rounds(
      [],
      [
        { what: 'fewer records', count: 1 },
        { what: 'as many records', count: 3 },
      ],
    ),
    { what: 'more records, and files of a release without claims', count: 5, hasClaims: false },
  ])('the later one stops, also after an adoption, with $what', async ({ count, hasClaims = true }) => {
    const { root, place, shared, original, copy } = await twoCopies();
    const undone = await original.append('undone', 3);
    await original.flush();
    if (!hasClaims) rmSync(path.join(place, '_logboom', 'claims'), { recursive: true });
    const before = contentsOf(place);

    const own = await copy.append('new', count);
    await expect(copy.flush()).rejects.toThrow(refusal);
    expect(await archiveOf(copy.call)).toEqual(shared.slice(0, 2));
    await copy.call('CreateExport', { definition: definitionIn(root, { name: 'other' }) });
    await copy.call('DeleteExport', { name });
    await copy.call('CreateExport', { definition: definitionIn(root), adopt: true });
    await expect(copy.flush()).rejects.toThrow(refusal);
    expect(contentsOf(place)).toEqual(before);

    await copy.call('FlushExport', { name: 'other' });
    expect(await archiveOf(copy.call, 'other')).toEqual([...shared, ...own]);
    undone.push(...(await original.append('later', 1)));
    await original.flush();
    expect(await archiveOf(original.call)).toEqual([...shared, ...undone]);
  });

  test('the later one stops although a clock that is behind has given both the same append time', async () => {
    const { place, shared, original, copy } = await twoCopies();
    const clock = vi.spyOn(nodeClock, 'wallMs').mockReturnValue(Date.now() - 60_000);
    const undone = await original.append('undone', 3);
    // Another stream's entries give the copy's records other LSNs, whichever partition has them.
    await copy.call('CreateTopic', { name: 'other', shards: 16 });
    await copy.append('new', 5);
    clock.mockRestore();
    await original.flush();
    const before = contentsOf(place);

    await expect(copy.flush()).rejects.toThrow(refusal);
    expect(contentsOf(place)).toEqual(before);
    expect(await archiveOf(original.call)).toEqual([...shared, ...undone]);
  });

  test('of two that write at once, with the same seqs a millisecond apart, one goes on', async () => {
    const { place, shared, original, copy } = await twoCopies();
    const nowMs = Date.now();
    const clock = vi.spyOn(nodeClock, 'wallMs').mockReturnValue(nowMs);
    const lines = [await original.append('one', 3)];
    clock.mockReturnValue(nowMs + 1);
    lines.push(await copy.append('two', 3));
    clock.mockRestore();
    const outcomes = await Promise.allSettled([original.flush(), copy.flush()]);
    expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    const winner = outcomes.findIndex(({ status }) => status === 'fulfilled');
    await expect((winner === 0 ? copy : original).flush()).rejects.toThrow(refusal);
    expect(linesIn(place)).toEqual([...shared, ...lines[winner]!].sort());
    expect(await archiveOf((winner === 0 ? original : copy).call)).toEqual([...shared, ...lines[winner]!]);
  });

  test.runIf(isSoak)(
    'a claim has no checksum, so without an LSN records of the same seqs and millisecond share the first file',
    async () => {
      const { place, shared, original, copy } = await twoCopies();
      const appendMs = Date.now();
      const clock = vi.spyOn(nodeClock, 'wallMs').mockReturnValue(appendMs);
      const first = await original.append('one', 3);
      await copy.append('two', 3);
      clock.mockRestore();
      await original.flush();
      const claim = lastClaimIn(place);
      const { lsn, ...rest } = JSON.parse(readFileSync(claim, 'utf8')) as { lsn: number };
      expect([rest, lsn > 0]).toEqual([{ toSeq: 7, appendMs }, true]);
      writeFileSync(claim, JSON.stringify(rest));
      await copy.flush();
      expect(linesIn(place)).toEqual([...shared, ...first].sort());
    },
  );

  test('a damaged claim of a finished file does not stop an adoption', async () => {
    const { root, place, shared, original } = await twoCopies();
    await original.flush();
    writeFileSync(lastClaimIn(place), '{');
    await original.call('DeleteExport', { name });
    await original.call('CreateExport', { definition: definitionIn(root), adopt: true });
    const later = await original.append('later', 1);
    await original.flush();
    expect(await archiveOf(original.call)).toEqual([...shared, ...later]);
  });

  test.each(['_logboom/index/', 'date='])('a file that was interrupted at %s is left to its writer', async (folder) => {
    const { place, shared, original, copy } = await twoCopies();
    const own = await original.append('own', 2);
    const goOn = failAt(folder);
    await expect(original.flush()).rejects.toThrow('interrupted');
    await original.call('PauseExport', { name });
    goOn();
    await copy.append('new', 2);
    await expect(copy.flush()).rejects.toThrow(refusal);
    await original.call('ResumeExport', { name });
    await original.flush();
    expect(linesIn(place)).toEqual([...shared, ...own].sort());
  });

  test.runIf(isSoak)('a file of records that both have is stored once, although one has erased its last', async () => {
    const { place, shared, original, copy } = await twoCopies();
    await original.flush();
    const { erasure } = await copy.call('Erase', { query: '{topic="t"} |= "waiting t 1"' });
    await untilDone(copy.call, erasure?.id);
    const own = await copy.append('new', 1);
    await copy.flush();
    expect(linesIn(place)).toEqual([...shared, ...own].sort());
    expect(objectsIn(place)).toHaveLength(3);
  });

  test.each([
    { what: 'the fork cuts the other file', count: 1, definition: { format: 'parquet', compression: 'zstd' } },
    ...rounds(
      [],
      [
        { what: 'the other file ends before the fork', count: 5, definition: {} },
        { what: 'a filter has left the other file no row there', count: 1, definition: { filter: '!= "undone"' } },
      ],
    ),
  ])('a new epoch lets the stopped one go on, if $what', async ({ count, definition }) => {
    const { place, shared, original, copy, restoreCopy } = await twoCopies(definition);
    const undone = await original.append('undone', 3);
    await original.flush();
    const before = contentsOf(place);
    const own = await copy.append('new', count);
    await expect(copy.flush()).rejects.toThrow(refusal);

    const restored = await restoreCopy();
    await restored.flush();
    own.push(...(await restored.append('forked', 2)));
    expect((await restored.flush()).export).toMatchObject({ lagRecords: 0, lostRecords: 0, undoneRecords: 5 });
    expect(await archiveOf(restored.call)).toEqual([...shared, ...own]);
    expect(contentsOf(place)).toMatchObject(before);
    const later = await original.append('later', 4);
    await original.flush();
    expect(await archiveOf(original.call)).toEqual([...shared, ...('filter' in definition ? [] : undone), ...later]);
  });

  test.each([{}, ...rounds([], [{ filter: '!= "waiting t 1"' }])])(
    'a file that the fork cuts is kept for the records that both have: %j',
    async (definition) => {
      const { place, shared, original, restoreCopy } = await twoCopies(definition);
      const undone = await original.append('undone', 3);
      await original.flush();
      const restored = await restoreCopy();
      const own = await restored.append('new', 2);
      expect((await restored.flush()).export).toMatchObject({ undoneRecords: 3 });
      const kept = shared.slice(0, 'filter' in definition ? 3 : 4);
      expect(linesIn(place)).toEqual([...kept, ...undone, ...own].sort());
      expect(await archiveOf(restored.call)).toEqual([...kept, ...own]);
    },
  );

  test.runIf(isSoak)('a second index entry of the file that the fork cuts does not move the fork', async () => {
    const { place, shared, original, restoreCopy } = await twoCopies();
    await original.append('undone', 3);
    await original.flush();
    const entry = Object.keys(contentsOf(path.join(place, '_logboom', 'index')))
      .sort()
      .at(-1)!;
    // This entry sorts last, and does not describe the object.
    cpSync(entry, entry.replace(/[0-9a-f]{8}$/, 'ffffffff'));
    const restored = await restoreCopy();
    const own = await restored.append('new', 5);
    await restored.flush();
    expect(await archiveOf(restored.call)).toEqual([...shared, ...own]);
  });

  test.runIf(isSoak)('a range without rows that the fork cuts does not vouch for the files before it', async () => {
    const { shared, original, copy, restoreCopy } = await twoCopies({ filter: '!= "dropped"' });
    await original.append('undone', 2);
    await original.flush();
    await original.append('dropped', 3);
    await original.flush();
    const own = await copy.append('new', 2);
    await copy.append('dropped', 1);
    const restored = await restoreCopy();
    await restored.flush();
    expect(await archiveOf(restored.call)).toEqual([...shared, ...own]);
  });

  test.runIf(isSoak)(
    'the records of a file that the fork cuts are exported again if it is in an archive class',
    async () => {
      const { shared, original, restoreCopy, place } = await twoCopies();
      await original.append('undone', 3);
      await original.flush();
      const cut = objectsIn(place).at(-1);
      const get = Reflect.get(FileObjectStore.prototype, 'get');
      const gets = vi.spyOn(FileObjectStore.prototype, 'get');
      onTestFinished(() => gets.mockRestore());
      gets.mockImplementation(function (this: FileObjectStore, ...request) {
        return request[0] === cut
          ? Promise.reject(new ObjectStoreError('NEEDS_RESTORE', 'archived'))
          : get.apply(this, request);
      });
      const restored = await restoreCopy();
      const own = await restored.append('new', 2);
      await restored.flush();
      expect(await archiveOf(restored.call)).toEqual([...shared, ...own]);
    },
  );

  test.runIf(isSoak)('an erasure lists the files of earlier epochs, but not for seqs beyond their fork', async () => {
    const { place, original, restoreCopy } = await twoCopies();
    await original.append('undone', 3);
    await original.flush();
    const before = objectsIn(place);
    const restored = await restoreCopy();
    await restored.append('new', 1);
    await restored.flush();
    const { erasure } = await restored.call('Erase', { query: '{topic="t"} |~ "exported t 0|new t 0"' });
    const files = [before[0], ...objectsIn(place).filter((object) => !before.includes(object))];
    expect(files).toHaveLength(2);
    expect((await untilDone(restored.call, erasure?.id)).exports).toMatchObject([{ files, problem: '' }]);
  });

  test('files of the other are not taken for records that retention has deleted', async () => {
    const { original, copy } = await twoCopies({ holdBytes: 0 });
    await original.append('undone', 1);
    await original.flush();
    await copy.append('new', 3);
    await copy.call('UpdateTopic', { name: 't', retentionBytes: 200 });
    await expect.poll(async () => (await copy.call('GetStream', { name: 't' })).stream?.firstSeq).toBe(6);
    await expect(copy.flush()).rejects.toThrow(refusal);
  });

  test('a reset of append times is not taken for another history', async () => {
    const { place, shared, original } = await twoCopies();
    const clock = vi.spyOn(nodeClock, 'wallMs').mockImplementation(() => Date.now() + 3_600_000);
    shared.push(...(await original.append('ahead', 1)));
    clock.mockRestore();
    await original.flush();
    await original.call('UpdateStream', { name: 't', resetAppendTimeUnixMs: Date.now() });
    shared.push(...(await original.append('reset', 1)));
    await original.flush();
    expect(linesIn(place)).toEqual(shared.sort());
  });

  test('an export stops whose stream has gone back behind its position', async () => {
    const { place, original, copy } = await twoCopies();
    const handle = Reflect.get(Exporter.prototype, 'handle');
    const polls = vi.spyOn(Exporter.prototype, 'handle');
    onTestFinished(() => polls.mockRestore());
    await original.append('undone', 2);
    await original.flush();
    await original.stop();
    const [ahead] = polls.mock.calls.flatMap(([{ shards }]) => shards).filter(({ state }) => state.position?.seq === 6);
    // The copy gets the original's position, as if only the partition of the stream had been rolled back.
    polls.mockImplementation(function (this: Exporter, request, signal) {
      const shards = request.shards.map((shard) => {
        const progress = { ...ahead!.state.progress, revision: shard.state.progress.revision };
        return { ...shard, state: { ...ahead!.state, progress } };
      });
      return handle.call(this, { ...request, shards }, signal);
    });
    const before = contentsOf(place);
    // The stream ends before the position, at it, and beyond it.
    for (const count of [0, 2, 1]) {
      await copy.append('new', count);
      await expect(copy.flush()).rejects.toThrow(refusal);
    }
    expect(contentsOf(place)).toEqual(before);
  });
});
