/** The disk port over the operating system's file system. */
import { ClassicLevel } from 'classic-level';
import * as fs from 'node:fs';
import * as fsPromises from 'node:fs/promises';
import { totalBytes } from '../base/bytes.js';
import {
  DiskError,
  type Disk,
  type DiskEntryKind,
  type DiskErrorCode,
  type DiskFile,
  type DiskLock,
  type WriteOptions,
} from '../base/ports/disk.js';
import { BlockSizes } from './block-size.js';
import { reserveSpace } from './reserve-space.js';
import { reopen, SecondDescriptor } from './second-descriptor.js';
import { openUncached, wholeBlocks, writeBlocks } from './uncached-writes.js';

const blockSizes = new BlockSizes();

export const nodeDisk: Disk = {
  open: openFile,

  async readFile(path) {
    return withDescriptor(path, 'read file', () => fsPromises.readFile(path));
  },

  async list(path) {
    const names = await withDescriptor(path, 'list', () => fsPromises.readdir(path));
    return names.sort();
  },

  async entries(path) {
    const entries = await withDescriptor(path, 'list', () => fsPromises.readdir(path, { withFileTypes: true }));
    return entries
      .map((entry) => ({ name: entry.name, kind: kindOf(entry) }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  },

  async exists(path) {
    try {
      await fsPromises.stat(path);
      return true;
    } catch (error) {
      const mappedError = toDiskError(error, path, 'stat');
      if (mappedError.code === 'ENOENT') return false;
      throw mappedError;
    }
  },

  async status(path) {
    const status = await mapped(path, 'stat', fsPromises.stat(path));
    return { kind: kindOf(status), sizeBytes: status.size, modifiedUnixMs: status.mtimeMs };
  },

  async makeDirectory(path) {
    await mapped(path, 'make directory', fsPromises.mkdir(path, { recursive: true }));
  },

  async rename(from, to) {
    await mapped(from, `rename to ${to}`, fsPromises.rename(from, to));
  },

  async link(from, to) {
    try {
      await fsPromises.link(from, to);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!noLinkCodes.includes(code ?? '')) throw toDiskError(error, to, `link from ${from}`);
      throw new DiskError('ENOTSUP', to, `the file system has no hard links (${code})`, { cause: error });
    }
  },

  async removeFile(path) {
    await mapped(path, 'remove file', fsPromises.unlink(path));
  },

  async removeTree(path) {
    await withDescriptor(path, 'remove tree', () => fsPromises.rm(path, { recursive: true, force: true }));
  },

  async syncDirectory(path) {
    const handle = await withDescriptor(path, 'open directory', () => fsPromises.open(path, 'r'));
    try {
      await mapped(path, 'sync directory', handle.sync());
    } finally {
      await handle.close();
    }
  },

  async freeBytes(path) {
    const statistics = await mapped(path, 'statfs', fsPromises.statfs(path));
    return statistics.bavail * (await blockSizes.of(path, statistics));
  },

  async totalBytes(path) {
    const statistics = await mapped(path, 'statfs', fsPromises.statfs(path));
    return statistics.blocks * (await blockSizes.of(path, statistics));
  },

  lock: takeLock,
};

/** The errors of link(2) on a file system without hard links. */
const noLinkCodes = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'];

function kindOf(of: { isFile(): boolean; isDirectory(): boolean }): DiskEntryKind {
  if (of.isFile()) return 'file';
  return of.isDirectory() ? 'directory' : 'other';
}

const flagsOfMode = { read: 'r', 'read-write': 'r+', create: 'wx+' } as const;

async function openFile(path: string, mode: 'read' | 'read-write' | 'create'): Promise<DiskFile> {
  const descriptor = await withDescriptor(path, `open (${mode})`, () => openDescriptor(path, flagsOfMode[mode]));
  return new NodeDiskFile(path, descriptor, mode !== 'read');
}

/** Uses plain descriptors and callbacks, because FileHandle's promises add some ten microseconds to an append. */
function openDescriptor(path: string, flags: string): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(path, flags, 0o640, (error, opened) => {
      if (error) reject(error);
      else resolve(opened);
    });
  });
}

const descriptorPauseMs = 200;
/** The pauses add up to a minute. A longer shortage may need a restart. */
const descriptorPausesMax = 300;

/**
 * Retries while the process or machine is out of file descriptors, as in a connection storm. Such a failed open has
 * changed nothing, whereas the write-ahead log treats any failure as fatal. `run` must be safe to repeat.
 */
async function withDescriptor<Result>(path: string, operation: string, run: () => Promise<Result>): Promise<Result> {
  for (let pauses = 0; ; pauses += 1) {
    try {
      return await run();
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const isShort = code === 'EMFILE' || code === 'ENFILE';
      if (!isShort || pauses === descriptorPausesMax) throw toDiskError(error, path, operation);
    }
    await new Promise((resolve) => setTimeout(resolve, descriptorPauseMs));
  }
}

class NodeDiskFile implements DiskFile {
  readonly path: string;
  private readonly descriptor: number;
  private readonly isWritable: boolean;
  /** The descriptor for writes that bypass the page cache. */
  private readonly uncached: SecondDescriptor;
  /** The descriptor for writes that are durable when they return. */
  private readonly synced: SecondDescriptor;
  private closed = false;

  constructor(path: string, descriptor: number, isWritable: boolean) {
    this.path = path;
    this.descriptor = descriptor;
    this.isWritable = isWritable;
    this.uncached = new SecondDescriptor(() => openUncached(descriptor));
    this.synced = new SecondDescriptor(() => reopen(descriptor, fs.constants.O_DSYNC));
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < target.length) {
      const count = await this.run<number>('read', (callback) => {
        fs.read(this.descriptor, target, done, target.length - done, position + done, callback);
      });
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  write(buffers: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void> {
    return options?.uncached === true ? this.writeUncached(buffers, position) : this.writeCached(buffers, position);
  }

  /**
   * Whole blocks bypass the page cache if the disk allows it. The unaligned ends, and any refused blocks, go through
   * the cache.
   */
  private async writeUncached(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const length = totalBytes(buffers);
    const { from, to } = wholeBlocks(position, length);
    const descriptor = from === to ? undefined : await this.second(this.uncached);
    if (descriptor === undefined) return this.writeCached(buffers, position);
    // All writes must settle before this returns, because the caller may then change the buffers.
    const outcomes = await Promise.allSettled([
      this.writeBlocks(descriptor, slice(buffers, from - position, to - position), from),
      this.writeCached(slice(buffers, 0, from - position), position),
      this.writeCached(slice(buffers, to - position, length), to),
    ]);
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }

  private async writeBlocks(descriptor: number, blocks: readonly Uint8Array[], position: number): Promise<void> {
    const written = await writeBlocks(descriptor, blocks, position).catch((error: unknown) => {
      throw toDiskError(error, this.path, 'write');
    });
    await this.writeCached(slice(blocks, written), position + written);
  }

  private async second(descriptor: SecondDescriptor): Promise<number | undefined> {
    if (this.closed || !this.isWritable) return undefined;
    const opened = await descriptor.get();
    // If the file was closed meanwhile, the descriptor's number may belong to another file.
    return this.closed ? undefined : opened;
  }

  writeDurably(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const { opened } = this.synced;
    return opened === undefined ? this.writeDurablyAtFirst(buffers, position) : this.writeTo(opened, buffers, position);
  }

  private async writeDurablyAtFirst(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const descriptor = await this.second(this.synced);
    if (descriptor !== undefined) return this.writeTo(descriptor, buffers, position);
    await this.writeCached(buffers, position);
    await this.datasync();
  }

  private writeCached(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.writeTo(this.descriptor, buffers, position);
  }

  private writeTo(descriptor: number, buffers: readonly Uint8Array[], position: number): Promise<void> {
    const length = totalBytes(buffers);
    if (length === 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      if (this.closed) return reject(this.closedError('write'));
      const done = (error: NodeJS.ErrnoException | null, count: number): void => {
        if (error) reject(toDiskError(error, this.path, 'write'));
        else if (count === length) resolve();
        // After a short write, the next attempt either continues or gets the error.
        else resolve(this.writeTo(descriptor, slice(buffers, count), position + count));
      };
      const only = buffers.length === 1 ? buffers[0] : undefined;
      if (only !== undefined) fs.write(descriptor, only, 0, length, position, done);
      else fs.writev(descriptor, buffers as Uint8Array[], position, done);
    });
  }

  async datasync(): Promise<void> {
    await this.run<void>('fdatasync', (callback) => {
      fs.fdatasync(this.descriptor, callback);
    });
  }

  async truncate(sizeBytes: number): Promise<void> {
    await this.run<void>('truncate', (callback) => {
      fs.ftruncate(this.descriptor, sizeBytes, callback);
    });
  }

  async reserve(sizeBytes: number): Promise<boolean> {
    if (this.closed) throw this.closedError('reserve');
    if (!this.isWritable) throw new DiskError('EOTHER', this.path, 'reserve on a file that is open for reading only');
    return reserveSpace(this.descriptor, sizeBytes);
  }

  async sizeBytes(): Promise<number> {
    const status = await this.run<fs.Stats>('fstat', (callback) => {
      fs.fstat(this.descriptor, callback);
    });
    return status.size;
  }

  async close(): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    const seconds = [await this.uncached.end(), await this.synced.end()];
    const descriptors = [...seconds, this.descriptor].filter((descriptor) => descriptor !== undefined);
    // Every descriptor is closed even if one fails, because `close` cannot be retried.
    const closed = await Promise.allSettled(descriptors.map((descriptor) => this.closeDescriptor(descriptor)));
    for (const result of closed) if (result.status === 'rejected') throw result.reason;
  }

  private closeDescriptor(descriptor: number): Promise<void> {
    return new Promise((resolve, reject) => {
      fs.close(descriptor, (error) => {
        if (error) reject(toDiskError(error, this.path, 'close'));
        else resolve();
      });
    });
  }

  /** A closed descriptor's number may belong to another file by now. */
  private closedError(operation: string): DiskError {
    return new DiskError('EOTHER', this.path, `${operation} on a closed file`);
  }

  private run<Result>(
    operation: string,
    start: (callback: (error: NodeJS.ErrnoException | null, result?: Result) => void) => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.closed) return reject(this.closedError(operation));
      start((error, result) => {
        if (error) reject(toDiskError(error, this.path, operation));
        else resolve(result as Result);
      });
    });
  }
}

/** Returns the bytes [from, to) of the concatenated buffers. */
function slice(buffers: readonly Uint8Array[], from: number, to = Infinity): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let start = 0;
  for (const buffer of buffers) {
    const part = buffer.subarray(Math.max(0, from - start), Math.max(0, to - start));
    if (part.length > 0) parts.push(part);
    start += buffer.length;
  }
  return parts;
}

/**
 * Node has no file locks, and a file that holds a process id proves nothing: the number is used again after a restart,
 * means nothing in another container that shares the volume, and is left behind by kill -9. LevelDB holds an fcntl lock
 * on the LOCK file of an open database; the kernel gives it back when the process dies, however it dies, and it holds
 * between containers on one volume. fcntl locks do not exclude within one process; LevelDB's table of the databases it
 * has open does. So an empty database is the lock.
 */
async function takeLock(path: string): Promise<DiskLock> {
  const database = new ClassicLevel(path, { writeBufferSize: 64 * 1024, cacheSize: 0 });
  try {
    await database.open();
  } catch (error) {
    throw lockError(path, error);
  }
  const status = await fsPromises.stat(`${path}/LOCK`).catch(() => undefined);
  return { createdUnixMs: Math.floor(status?.birthtimeMs ?? 0), release: () => database.close() };
}

/** Recognizes a held lock by LevelDB's error code. Every message names the file, and so contains the word "lock". */
function lockError(path: string, error: unknown): DiskError {
  const { code, message } = ((error as Error).cause ?? error) as { code?: string; message: string };
  if (code === 'LEVEL_LOCKED' && !message.includes('No locks available'))
    return new DiskError('EBUSY', path, 'lock is held', { cause: error });
  const [, known] = lockErrorCodes.find(([words]) => message.includes(words)) ?? ['', 'EOTHER' as const];
  return new DiskError(known, path, `lock: ${message}`, { cause: error });
}

/** LevelDB reports the system's error text, and not its errno. */
const lockErrorCodes: readonly (readonly [string, DiskErrorCode])[] = [
  ['No space left on device', 'ENOSPC'],
  ['Disk quota exceeded', 'ENOSPC'],
  ['Permission denied', 'EACCES'],
  ['Read-only file system', 'EACCES'],
  ['Input/output error', 'EIO'],
];

const errorCodes: Readonly<Record<string, DiskErrorCode>> = {
  ENOENT: 'ENOENT',
  // A path cannot exist if one of its directories is a file.
  ENOTDIR: 'ENOENT',
  EEXIST: 'EEXIST',
  ENOSPC: 'ENOSPC',
  EDQUOT: 'ENOSPC',
  EBUSY: 'EBUSY',
  EIO: 'EIO',
  EACCES: 'EACCES',
  EPERM: 'EACCES',
  EROFS: 'EACCES',
  ENOTSUP: 'ENOTSUP',
  EOPNOTSUPP: 'ENOTSUP',
};

function toDiskError(error: unknown, path: string, operation: string): DiskError {
  const { code, message } = error as NodeJS.ErrnoException;
  return new DiskError(errorCodes[code ?? ''] ?? 'EOTHER', path, `${operation}: ${message}`, { cause: error });
}

async function mapped<Result>(path: string, operation: string, pending: Promise<Result>): Promise<Result> {
  try {
    return await pending;
  } catch (error) {
    throw toDiskError(error, path, operation);
  }
}
