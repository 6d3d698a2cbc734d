/** `copytruncate` comes between a look at a file and the read that follows it. */
import fs from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TailedFile } from '../../../../src/collect/tailer/common/tailed-file.js';
import { numbered, scene, textOf } from './scene.js';

/** Rotates the file when the agent first calls that method. */
function rotateBefore(method: 'chunks' | 'bytesBefore', live: string, next: string): void {
  const spy = vi.spyOn(TailedFile.prototype, method).mockImplementation(function (
    this: TailedFile,
    from: number,
    length?: number,
  ) {
    spy.mockRestore();
    fs.copyFileSync(live, `${live}.1`);
    fs.writeFileSync(live, next);
    return method === 'chunks' ? this.chunks(from) : this.bytesBefore(from, length!);
  });
  onTestFinished(() => spy.mockRestore());
}

test('start: end takes its place in one content, and sends nothing that is older', async () => {
  const { at, write, append, start, stored, registry, until, known } = await scene();
  write('a.log', textOf(numbered('old', 100)));
  rotateBefore('bytesBefore', at('a.log'), textOf(numbered('next', 200)));
  await start({ start: 'end' });
  await until(known).toHaveLength(1);
  append('a.log', 'new\n');
  await stored('new');
  expect(registry.losses).toEqual([]);
});

test.each(['', 'name,id\nnext,3\n'])(
  'the rest of a CSV file keeps its header when %j takes its place',
  async (next) => {
    const { at, write, append, start, stop, stored, registry, until } = await scene();
    write('a.log', 'id,name\n1,old\n');
    await start();
    await stored('id,name', '1,old');
    await stop();
    append('a.log', '2,new\n');
    rotateBefore('chunks', at('a.log'), next);
    await start({ parser: { type: 'csv' } });
    const rows = [{ id: '2', name: 'new' }, ...(next ? [{ id: '3', name: 'next' }] : [])];
    await until(() => registry.records.slice(2).map(({ attributes }) => attributes)).toEqual(rows);
  },
);
