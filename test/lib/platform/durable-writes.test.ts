import * as fs from 'node:fs';
import { afterEach, expect, test, vi } from 'vitest';
import { isDiskError } from '../../../src/lib/base/ports/disk.js';
import { nodeDisk } from '../../../src/lib/platform/node-disk.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { needsLinux } from '../../support/linux.js';

vi.mock('node:fs', async (importOriginal) => {
  const original = await importOriginal<typeof fs>();
  return {
    ...original,
    open: vi.fn(original.open),
    fdatasync: vi.fn(original.fdatasync),
    write: vi.fn(original.write),
  };
});

afterEach(() => vi.clearAllMocks());

/** Flags of the descriptors of this process that are at `path`. */
function flagsAt(path: string): number[] {
  return fs.readdirSync('/proc/self/fd').flatMap((name) => {
    try {
      if (fs.readlinkSync(`/proc/self/fd/${name}`) !== path) return [];
      const flags = /flags:\s*(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${name}`, 'utf8'))?.[1] ?? '0';
      return [Number.parseInt(flags, 8)];
    } catch {
      // The descriptor that listed the directory.
      return [];
    }
  });
}

test('a durable write is one call, to a descriptor that syncs (O_DSYNC)', async (context) => {
  needsLinux(context, 'the flags of descriptors in /proc');
  const path = `${await temporaryDirectory()}/file`;
  const file = await nodeDisk.open(path, 'create');
  for (let at = 0; at < 3; at += 1) await file.writeDurably([Buffer.from('abc')], 3 * at);
  expect(flagsAt(path).filter((flags) => (flags & fs.constants.O_DSYNC) !== 0)).toHaveLength(1);
  expect(fs.write).toHaveBeenCalledTimes(3);
  expect(fs.fdatasync).not.toHaveBeenCalled();
  await file.close();
  expect(flagsAt(path)).toEqual([]);
  expect(fs.readFileSync(path, 'utf8')).toBe('abcabcabc');
});

test('a system without such a descriptor writes, and then syncs', async () => {
  const path = `${await temporaryDirectory()}/file`;
  const file = await nodeDisk.open(path, 'create');
  vi.mocked(fs.open).mockImplementationOnce(((_path: string, _flags: number, done: (error: Error) => void) =>
    done(new Error('ENOENT'))) as typeof fs.open);
  for (let at = 0; at < 3; at += 1) await file.writeDurably([Buffer.from('abc')], 3 * at);
  expect(fs.fdatasync).toHaveBeenCalledTimes(3);
  expect(fs.open).toHaveBeenCalledTimes(2);
  await file.close();
  expect(fs.readFileSync(path, 'utf8')).toBe('abcabcabc');
});

test('a durable write that the disk takes in part goes on with the rest', async () => {
  const path = `${await temporaryDirectory()}/file`;
  const file = await nodeDisk.open(path, 'create');
  const { write } = await vi.importActual<typeof fs>('node:fs');
  vi.mocked(fs.write).mockImplementation(((...call: [number, Buffer, number, number, number, () => void]) => {
    const [descriptor, buffer, offset, length, position, done] = call;
    write(descriptor, buffer, offset, Math.min(4, length), position, done);
  }) as typeof fs.write);
  await file.writeDurably([Buffer.from('0123456789')], 1);
  vi.mocked(fs.write).mockImplementation(write);
  await file.close();
  expect(fs.readFileSync(path, 'latin1')).toBe('\0' + '0123456789');
});

test('what the disk refuses is a disk error, after which a closed file has no descriptor left', async () => {
  const path = `${await temporaryDirectory()}/file`;
  const file = await nodeDisk.open(path, 'create');
  await file.writeDurably([Buffer.from('abc')], 0);
  vi.mocked(fs.write).mockImplementationOnce((...call: unknown[]) => {
    (call.at(-1) as (error: Error) => void)(Object.assign(new Error('EIO: i/o error, write'), { code: 'EIO' }));
  });
  await expect(file.writeDurably([Buffer.from('x')], 0)).rejects.toSatisfy((error) => isDiskError(error, 'EIO'));
  await file.close();
  if (process.platform === 'linux') expect(flagsAt(path)).toEqual([]);
});
