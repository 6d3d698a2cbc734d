import * as fs from 'node:fs';
import * as fsPromises from 'node:fs/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { isDiskError } from '../../../src/lib/base/ports/disk.js';
import { nodeDisk } from '../../../src/lib/platform/node-disk.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

vi.mock('node:fs', async (importOriginal) => {
  const original = await importOriginal<typeof fs>();
  return { ...original, open: vi.fn(original.open) };
});

vi.mock('node:fs/promises', async (importOriginal) => {
  const original = await importOriginal<typeof fsPromises>();
  return { ...original, open: vi.fn(original.open) };
});

afterEach(() => {
  vi.useRealTimers();
  vi.mocked(fs.open).mockReset();
  vi.mocked(fsPromises.open).mockReset();
});

const noDescriptor = (code: string): Error => Object.assign(new Error(`${code}: too many open files, open`), { code });
const refusing = (code: string): typeof fs.open =>
  ((...call: unknown[]) => (call.at(-1) as (error: Error) => void)(noDescriptor(code))) as typeof fs.open;

test.each(['EMFILE', 'ENFILE'])(
  'a moment without file descriptors (%s) ended the node: a file is opened as soon as there is one',
  async (code) => {
    const path = `${await temporaryDirectory()}/file`;
    vi.mocked(fs.open).mockImplementationOnce(refusing(code)).mockImplementationOnce(refusing(code));
    const file = await nodeDisk.open(path, 'create');
    await file.write([Buffer.from('abc')], 0);
    await file.close();
    expect(fs.readFileSync(path, 'utf8')).toBe('abc');
  },
);

test('a directory is synced as soon as there is a file descriptor for it', async () => {
  const directory = await temporaryDirectory();
  vi.mocked(fsPromises.open).mockRejectedValueOnce(noDescriptor('EMFILE'));
  await nodeDisk.syncDirectory(directory);
  expect(fsPromises.open).toHaveBeenCalledTimes(2);
});

test('a file that gets no descriptor for more than a minute is not opened', async () => {
  vi.useFakeTimers();
  vi.mocked(fs.open).mockImplementation(refusing('EMFILE'));
  const opened = nodeDisk.open('/none/file', 'read');
  const failed = expect(opened).rejects.toSatisfy((error) => isDiskError(error, 'EOTHER'));
  await vi.advanceTimersByTimeAsync(59_000);
  const calls = vi.mocked(fs.open).mock.calls.length;
  await vi.advanceTimersByTimeAsync(2_000);
  expect(vi.mocked(fs.open).mock.calls.length).toBeGreaterThan(calls);
  await failed;
});

test('other failures to open are told at once', async () => {
  await expect(nodeDisk.open(`${await temporaryDirectory()}/none`, 'read')).rejects.toMatchObject({ code: 'ENOENT' });
  expect(fs.open).toHaveBeenCalledTimes(1);
});
