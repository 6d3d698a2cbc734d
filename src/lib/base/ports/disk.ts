/**
 * The file system operations of the server, on a real disk or on a simulated one with faults. Paths are absolute and
 * use `/`. Operations reject with a {@link DiskError}; nothing is durable before the sync that covers it returned.
 */
export interface Disk {
  /** The mode `create` creates the file for reading and writing, and fails with EEXIST if it exists. */
  open(path: string, mode: 'read' | 'read-write' | 'create'): Promise<DiskFile>;
  /** Reads a small file whole. Fails with ENOENT if it does not exist. */
  readFile(path: string): Promise<Uint8Array>;
  /** Returns the sorted names in a directory. Fails with ENOENT if it does not exist. */
  list(path: string): Promise<string[]>;
  /** Returns a directory's entries, sorted by name. Fails with ENOENT if it does not exist. */
  entries(path: string): Promise<DiskEntry[]>;
  exists(path: string): Promise<boolean>;
  /** Fails with ENOENT if the path does not exist. */
  status(path: string): Promise<DiskStatus>;
  makeDirectory(path: string): Promise<void>;
  /** Replaces `to`. The rename is durable after `syncDirectory` of the parent. */
  rename(from: string, to: string): Promise<void>;
  /**
   * Creates a hard link atomically, which is durable after `syncDirectory` of the parent of `to`. Fails with EEXIST and
   * changes nothing if `to` exists, so exactly one of several racing callers succeeds. Fails with ENOTSUP on a file
   * system without hard links.
   */
  link(from: string, to: string): Promise<void>;
  /** Fails with ENOENT if the file does not exist. */
  removeFile(path: string): Promise<void>;
  /** Removes a directory recursively. A missing directory is not an error. */
  removeTree(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  /** Returns the bytes that an unprivileged writer can still allocate on the file system of `path`. */
  freeBytes(path: string): Promise<number>;
  /** Returns the size of the file system of `path`. */
  totalBytes(path: string): Promise<number>;
  /**
   * Takes an exclusive lock that dies with the process, even under kill -9. Fails with EBUSY if another process (or
   * another holder in this one) has it.
   */
  lock(path: string): Promise<DiskLock>;
}

export interface DiskFile {
  readonly path: string;
  /** Fills `target` from `position` and returns the number of bytes read, which is short only at the end of the file. */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Writes all buffers one after another from `position`, or rejects with an unknown part of them written. */
  write(buffers: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void>;
  /**
   * Works like `write` followed by `datasync`, in one system call where possible. Only this write becomes durable, not
   * earlier ones. A rejection means the same as that of `write` or `datasync`.
   */
  writeDurably(buffers: readonly Uint8Array[], position: number): Promise<void>;
  /** Makes the data durable, and the size if the file grew (fdatasync). */
  datasync(): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  /**
   * Preallocates the file to `sizeBytes`. The new part reads as zeros, and writes to it cannot fail for lack of space.
   * The change is durable after `datasync`. Returns false on any failure, although the file may still have grown.
   */
  reserve(sizeBytes: number): Promise<boolean>;
  sizeBytes(): Promise<number>;
  close(): Promise<void>;
}

export interface WriteOptions {
  /** A hint that the data is large and seldom read back, so it may bypass the page cache. The semantics do not change. */
  readonly uncached?: boolean;
}

export type DiskEntryKind = 'file' | 'directory' | 'other';

export interface DiskEntry {
  readonly name: string;
  readonly kind: DiskEntryKind;
}

export interface DiskStatus {
  readonly kind: DiskEntryKind;
  readonly sizeBytes: number;
  /** This time comes from the clock of the file system, which may be another machine's. */
  readonly modifiedUnixMs: number;
}

export interface DiskLock {
  /** When the lock's file was created, which no copy of it preserves. It is 0 or absent if the file system does not tell. */
  readonly createdUnixMs?: number;
  release(): Promise<void>;
}

export type DiskErrorCode = 'ENOENT' | 'EEXIST' | 'ENOSPC' | 'EBUSY' | 'EIO' | 'EACCES' | 'ENOTSUP' | 'EOTHER';

export class DiskError extends Error {
  override readonly name = 'DiskError';
  readonly code: DiskErrorCode;
  readonly path: string;

  constructor(code: DiskErrorCode, path: string, detail: string, options?: { cause?: unknown }) {
    super(`${code}: ${detail} (${path})`, options);
    this.code = code;
    this.path = path;
  }
}

export function isDiskError(error: unknown, code?: DiskErrorCode): error is DiskError {
  return error instanceof DiskError && (code === undefined || error.code === code);
}

export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';

/**
 * Makes deletions in the directory durable, whoever made them. If the directory itself is gone, its parent needs the
 * sync instead.
 */
export async function syncIfThere(disk: Disk, directory: string): Promise<void> {
  try {
    await disk.syncDirectory(directory);
  } catch (error) {
    if (!isDiskError(error, 'ENOENT')) throw error;
  }
}

/**
 * Replaces a small file so that a crash at any point leaves the old or the new content, never a mixture: write beside
 * it, sync, rename, sync the directory.
 */
export async function replaceFile(disk: Disk, path: string, content: Uint8Array): Promise<void> {
  const staging = `${path}.new`;
  if (await disk.exists(staging)) await disk.removeFile(staging);
  const file = await disk.open(staging, 'create');
  try {
    await file.write([content], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
  await disk.rename(staging, path);
  await disk.syncDirectory(parentOf(path));
}
