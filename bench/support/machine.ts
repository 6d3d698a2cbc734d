/** Measures the disk, so that a report can say what it ran on. */
import { constants } from 'node:fs';
import { mkdtemp, open, rm } from 'node:fs/promises';
import path from 'node:path';

export interface MachineFigures {
  /** Write of 4 KiB and fdatasync, one at a time, on a preallocated file. */
  readonly fdatasyncPerSecond: number;
  /** Write of 1 MiB and fdatasync, one at a time, on a preallocated file. */
  readonly diskMbPerSecond: number;
}

const fileBytes = 64 << 20;
const mebibyte = 1 << 20;

export async function measureMachine(parentDirectory: string): Promise<MachineFigures> {
  const directory = await mkdtemp(path.join(parentDirectory, 'logboom-bench-machine-'));
  const file = await open(path.join(directory, 'file'), constants.O_RDWR | constants.O_CREAT);
  try {
    const block = Buffer.alloc(mebibyte, 0x5a);
    for (let at = 0; at < fileBytes; at += mebibyte) await file.write(block, 0, mebibyte, at);
    await file.datasync();
    const perSecond = async (bytes: number, seconds: number): Promise<number> => {
      let count = 0;
      const startedMs = performance.now();
      while (performance.now() - startedMs < seconds * 1000) {
        await file.write(block, 0, bytes, (count * bytes) % (fileBytes - bytes));
        await file.datasync();
        count += 1;
      }
      return (count / (performance.now() - startedMs)) * 1000;
    };
    return {
      fdatasyncPerSecond: await perSecond(4096, 1),
      diskMbPerSecond: ((await perSecond(mebibyte, 1)) * mebibyte) / 1e6,
    };
  } finally {
    await file.close();
    await rm(directory, { recursive: true, force: true });
  }
}
