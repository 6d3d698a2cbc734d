import { constants } from 'node:fs';
import type { BigIntStats } from 'node:fs';
import { open, readdir, readlink, realpath, stat } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';

/** The calls by which files are found and read. They behave and fail like those of `node:fs/promises`. */
export interface FileSystem {
  realpath(path: string): Promise<string>;
  readlink(path: string): Promise<string>;
  stat(path: string): Promise<BigIntStats>;
  readdir(path: string): Promise<string[]>;
  /** For reading. */
  open(path: string): Promise<FileHandle>;
  /** Where this process can watch a directory. Without an answer the directory is polled. */
  watchPath?(directory: string): Promise<string | undefined>;
}

export const hostFiles: FileSystem = {
  realpath: (path) => realpath(path),
  readlink: (path) => readlink(path),
  stat: (path) => stat(path, { bigint: true }),
  readdir: (path) => readdir(path),
  // A FIFO that has just taken the place of the file would block a thread until it has a writer.
  open: (path) => open(path, constants.O_RDONLY | constants.O_NONBLOCK),
  watchPath: (directory) => Promise.resolve(directory),
};
