/**
 * A store of named objects: a file system, a bucket of S3, Google or Azure, or a simulated store that injects their faults.
 * Its contract is the suite in test/contracts/object-store.ts, which every implementation passes.
 *
 * A name is relative to the store's location, and has 1 to 512 characters of `A-Z a-z 0-9 . _ = - /`. No part between
 * slashes may be empty, begin with a dot or exceed 200 characters. No name may be a folder of another (`a` and `a/b`),
 * because a file system cannot hold both. Such a store rejects the second name, with INVALID if it can detect the
 * cause.
 *
 * Objects are immutable, except that a repair replaces one. An operation that rejects may still have happened (the
 * response was lost), and may even happen later, so callers must be idempotent.
 *
 * All operations reject with {@link ObjectStoreError}, or with the reason of `signal` once that aborts.
 */
export interface ObjectStore {
  /**
   * The location for messages, such as `file:///var/lib/logboom/snapshots` or `s3://bucket/prefix`. It never contains a
   * secret.
   */
  readonly description: string;
  /** The best `limit` for `list`: a page of this size costs no more than a small one. The default is 1,000. */
  readonly pageObjects?: number;
  /**
   * Stores the concatenated parts as one object. When the promise resolves, the object is durable and visible to every
   * later `get` and `list`. Returns `exists`, and changes nothing, if there is an object of this name, whatever its
   * content; that object is equally durable. Of several concurrent puts to one name exactly one returns `created`,
   * unless a response was lost.
   */
  putIfAbsent(name: string, parts: readonly Uint8Array[], options?: PutOptions): Promise<'created' | 'exists'>;
  /**
   * Returns the whole object, or a range of it, in memory that the caller owns.
   *
   * @throws ObjectStoreError NOT_FOUND; TOO_LARGE if the object exceeds `bytesMax`; CORRUPT if the store detects that
   *   the received bytes differ from the stored ones
   */
  get(name: string, options: GetOptions): Promise<Uint8Array>;
  /**
   * Returns the objects whose names begin with `prefix` and sort after `after`, in byte order of their names. The
   * result has `limit` (1 or more) entries, or fewer only if no more exist. `prefix` and `after` may be partial names,
   * and `''` matches every object.
   */
  list(prefix: string, options: ListOptions): Promise<ObjectEntry[]>;
  /**
   * Returns the entries of those of the named objects that exist. Only a store whose listings read a whole folder has this
   * method.
   */
  describe?(names: readonly string[], options?: ObjectOptions): Promise<ObjectEntry[]>;
  /** A missing object is not an error. */
  delete(names: readonly string[], options?: DeleteOptions): Promise<void>;
  /**
   * Returns the uploads to a folder (a prefix that ends with `/`) that are in progress or were interrupted, and whose
   * bytes no listing shows. A store that keeps no such bytes omits this method.
   */
  unfinished?(folder: string, options?: ObjectOptions): Promise<UnfinishedUpload[]>;
  /**
   * Returns what the store still keeps of the deleted and replaced objects in a folder. A store that keeps nothing
   * omits this method.
   */
  oldVersions?(folder: string, options?: ObjectOptions): Promise<OldVersion[]>;
  close(): Promise<void>;
}

/** A noncurrent version of an object, a soft-deleted one, or the delete marker of an object that has no version left. */
export interface OldVersion {
  readonly name: string;
  readonly isMarker?: true;
  /** When the store will delete a soft-deleted object, which nobody can do earlier. */
  readonly keptUntilUnixMs?: number;
  /**
   * Deletes this version, and leaves the current object or its absence as it is. A version that is gone is not an error.
   *
   * @throws ObjectStoreError DENIED or INVALID if a permission is missing, or a lock protects the version
   */
  discard(options?: ObjectOptions): Promise<void>;
}

export interface UnfinishedUpload {
  /** The name by which messages refer to the upload. */
  readonly name: string;
  /**
   * Deletes the uploaded bytes. An upload in progress then fails or starts again. An upload that has ended is not an
   * error.
   */
  discard(options?: ObjectOptions): Promise<void>;
}

export interface ObjectOptions {
  readonly signal?: AbortSignal;
}

export interface PutOptions extends ObjectOptions {
  /**
   * Atomically replaces a damaged object of this name. This is safe only for a name that determines its content,
   * because the request may arrive late.
   */
  readonly isRepair?: boolean;
}

export interface DeleteOptions extends ObjectOptions {
  /** The bytes must go too. A store that can delete only an object's name leaves it, and fails with DENIED after the others. */
  readonly isPurge?: boolean;
}

export interface GetOptions extends ObjectOptions {
  readonly bytesMax: number;
  /**
   * Requests `bytesMax` bytes (1 or more) from this offset, or fewer if the object ends earlier. The store's checksum
   * covers only the whole object, so the caller needs its own.
   */
  readonly offset?: number;
}

export interface ListOptions extends ObjectOptions {
  readonly after?: string;
  readonly limit: number;
}

export interface ObjectEntry {
  readonly name: string;
  readonly bytes: number;
  /** This time is from the store's clock, which may be wrong, so safety must not depend on it. */
  readonly modifiedUnixMs: number;
  /** The object is in an archive class, so it can be read only while it is restored. */
  readonly needsRestore?: true;
}

/**
 * `UNAVAILABLE` is transient: the store was unreachable, is overloaded, or timed out. `DENIED`, `INVALID` (no such
 * bucket, an invalid name, a missing feature), `FULL` and `NEEDS_RESTORE` (the object is in an archive class) last
 * until an operator intervenes.
 */
export type ObjectStoreErrorCode =
  'NOT_FOUND' | 'TOO_LARGE' | 'UNAVAILABLE' | 'DENIED' | 'INVALID' | 'FULL' | 'CORRUPT' | 'NEEDS_RESTORE';

export class ObjectStoreError extends Error {
  override readonly name = 'ObjectStoreError';
  readonly code: ObjectStoreErrorCode;

  constructor(code: ObjectStoreErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

export function isObjectStoreError(error: unknown, code?: ObjectStoreErrorCode): error is ObjectStoreError {
  return error instanceof ObjectStoreError && (code === undefined || error.code === code);
}
