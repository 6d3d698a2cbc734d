/**
 * A fingerprint only finds the files that may hold a generation. This module decides whether the lines before its
 * position may be skipped there. If not, the file is read from its start and those lines are marked as possible
 * repeats.
 */
import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isRepetitive } from './edits.js';
import { edgeBytes, type Fingerprint } from '../common/fingerprint.js';
import type { FileGeneration, GenerationRecord } from './generation.js';
import { diskBlockBytes, type TailedFile } from '../common/tailed-file.js';
import type { FileFacts } from '../common/paths.js';

/** Two generations may share this much content by coincidence, such as a header or a line without a timestamp. */
export const distinctiveBytes = 4096;
/** Identical content above this size is treated as a copy, and the user is notified. */
export const repeatedBytesMax = 1024 * 1024;
/** Rereading more than this would stall a log that has merely grown or been copied. */
const comparedBytesMax = 64 * 1024 * 1024;
/** This much of a copy is sampled to see whether its lines are repetitive. */
const sampledBytesMax = 64 * 1024;
const compareRates = { bytesPerMs: 64, sharedBytesPerMs: 2048, savedMsMax: 60_000 };
/** A write sets the time of a file before its size, and the kernel may pause it in between. */
const writeMsMax = 250;
/** `copytruncate` truncates the original within this time after copying it. */
const truncationMsMax = 10_000;
/** Within this time, cached writes reach a file server, and a writer on a full disk retries. */
const settleMs = 60_000;

/** Without the system call `statx`, Node reports ctime as the birth time. */
export const hasBirthTimes = ((): boolean => {
  const stats = process.platform === 'linux' ? statSync('/proc', { throwIfNoEntry: false }) : undefined;
  return !stats || stats.birthtimeMs !== stats.ctimeMs;
})();

const comparisons = new WeakMap<GenerationRecord, { dueMs: number; isOwed: boolean }>();

/**
 * Rate-limits content comparisons, per file and overall. Growing files are compared because growth may hide an
 * overwrite.
 */
export class CompareBudget {
  /** By this time the shared rate has paid for all comparisons so far. */
  #paidAtMs = -Infinity;

  /** Charges a comparison that was due at `dueMs`, and returns when the next one of that file is due. */
  charge(bytes: number, dueMs: number, nowMs: number): number {
    const savedSinceMs = nowMs - compareRates.savedMsMax;
    this.#paidAtMs = Math.max(this.#paidAtMs, savedSinceMs) + bytes / compareRates.sharedBytesPerMs;
    return Math.max(this.#paidAtMs, Math.max(dueMs, savedSinceMs) + bytes / compareRates.bytesPerMs);
  }
}

const budget = new CompareBudget();

/**
 * Whether a file that has the edges of a position also has the bytes between them. If the budget defers the comparison,
 * the result is true for now.
 */
export async function hasReadBytes(file: TailedFile, record: GenerationRecord): Promise<boolean> {
  const { offset, sum } = record.position;
  if (sum === undefined || offset <= 2 * edgeBytes) return true;
  if (file.isCompressed || (await isOverwritten(file, record))) return (await file.sumAt(offset)) === sum;
  if (offset > comparedBytesMax) return true;
  if (!isSameFile(file.facts, record)) return (await file.sumAt(offset)) === sum;
  const comparison = comparisons.get(record) ?? { dueMs: -Infinity, isOwed: false };
  comparisons.set(record, comparison);
  comparison.isOwed ||= String(file.facts.modifiedNs) !== record.modified || file.seen.offset !== record.seen.offset;
  const nowMs = performance.now();
  if (!comparison.isOwed || nowMs < comparison.dueMs) return true;
  if ((await file.sumAt(offset)) !== sum) return false;
  comparison.dueMs = budget.charge(offset, comparison.dueMs, nowMs);
  comparison.isOwed = false;
  return true;
}

/** Whether a file that has the bytes of a generation may have got them from a writer that has logged the same lines again. */
export async function mayBeRewritten(
  file: TailedFile,
  isLive: boolean,
  { record, file: old }: FileGeneration,
): Promise<boolean> {
  const { offset, sum } = record.position;
  // A checkpoint without sums has no reliable times either.
  if (sum === undefined || offset === 0) return false;
  if (record.copyOf !== undefined || record.owner || !isWrittenSince(file.facts, record)) return false;
  if (old === file || isSameFile(file.facts, record))
    return isLive && offset === record.seen.offset && (await isOverwritten(file, record));
  // Rotation copies a live file and compresses a plain one. It makes no other new files of old lines.
  if (!isLive) return record.state !== 'live' && !old && (!file.isCompressed || /\.(gz|zstd?)$/.test(record.path));
  if (record.state !== 'live' || (await file.end()).offset === offset) return true;
  return old ? !wasMadeBeside(file.facts, old.facts) : offset <= distinctiveBytes;
}

/**
 * Whether a live file's time shows a write that added no bytes, although `mayBeRewritten` found nothing. The user is
 * warned at most once per `settleMs`.
 */
export async function hasUnexplainedWrite(file: TailedFile, { record, doubtedAtMs }: FileGeneration): Promise<boolean> {
  if (record.position.sum === undefined || record.position.offset === 0 || record.owner) return false;
  if (doubtedAtMs !== undefined && performance.now() - doubtedAtMs < settleMs) return false;
  return isWrittenInPlace(file, record) && hasNotGrown(file);
}

/**
 * rsync and editors make the new version before they remove the old one, which sets its ctime. A job that starts afresh
 * removes the old file first. Within one tick of the clock the order is unknown.
 */
export function wasMadeBeside(file: FileFacts, old: FileFacts): boolean {
  return file.bornNs < old.changedNs || (!hasBirthTimes && file.bornNs === old.changedNs);
}

/**
 * Whether a file that was taken for a copy may be a generation of its own. `copytruncate` goes unseen when the writer
 * fills the file with the same lines again before the next scan.
 */
export async function mayBeNoCopy({ file, record }: FileGeneration, original: FileGeneration): Promise<boolean> {
  const { offset, sum } = record.position;
  if (!file || !original.file || !original.entry || sum === undefined || file.quietMs < truncationMsMax) return false;
  if (file.isCompressed && !original.entry.isLive) return false;
  if (original.file.facts.modifiedNs <= latestWriteNs(file.facts)) return false;
  if (offset === original.file.seen.offset) return offset <= repeatedBytesMax;
  if (!isRepetitive(await file.head())) return false;
  // The head holds too few long lines to tell. The original has the same bytes, and is not compressed.
  return isRepetitive(await original.file.bytesBefore(Math.min(offset, sampledBytesMax), sampledBytesMax));
}

/** Tools that preserve the time of modification may round it down. */
export function latestWriteNs({ modifiedNs }: FileFacts): bigint {
  return (
    modifiedNs + (modifiedNs % 1_000_000_000n === 0n ? 1_000_000_000n : modifiedNs % 1000n === 0n ? 1_000_000n : 1000n)
  );
}

/** Returns the end of `part` if `file` begins with all of it. */
export async function sharedEnd(file: TailedFile, part: TailedFile): Promise<Fingerprint | undefined> {
  const edges = await part.end();
  if (!(await file.has(edges))) return undefined;
  if (edges.offset > comparedBytesMax) return edges;
  const end = await withSum(edges, part);
  return (await file.sumAt(end.offset)) === end.sum ? end : undefined;
}

/** Adds the checksum to a position that was not reached by reading, or that an earlier release saved. */
export async function withSum(position: Fingerprint, file: TailedFile): Promise<Fingerprint> {
  if (position.sum !== undefined || position.offset > comparedBytesMax) return position;
  return { ...position, sum: await file.sumAt(position.offset) };
}

export function isSameFile({ inode, bornNs }: FileFacts, record: GenerationRecord): boolean {
  // The number of a device may change when it is mounted again.
  const isSameInode = inode === record.inode || inode.split(':')[1] === record.inode.split(':')[1];
  return isSameInode && (!hasBirthTimes || String(bornNs) === record.born);
}

function isWrittenSince({ modifiedNs }: FileFacts, { modified }: GenerationRecord): boolean {
  return modified !== undefined && modifiedNs > BigInt(modified);
}

async function isOverwritten(file: TailedFile, record: GenerationRecord): Promise<boolean> {
  return isWrittenInPlace(file, record) && !hasOtherCause(file, record) && hasNotGrown(file);
}

/** Whether the file of a generation was written, and has the length that it had before. */
function isWrittenInPlace(file: TailedFile, record: GenerationRecord): boolean {
  const { facts } = file;
  if (facts.bytes !== record.seen.offset || !isWrittenSince(facts, record) || !isSameFile(facts, record)) return false;
  // A change of the padding sets the time too.
  return !file.isTouched && !file.isPadded && !record.isPadded;
}

/** Whether the new time is more likely that of a late or a failed write. These recur, and must not repeat the file each time. */
function hasOtherCause({ facts, isRemote }: TailedFile, record: GenerationRecord): boolean {
  const isSoonAfter = Number(facts.modifiedNs - BigInt(record.modified ?? 0)) / 1e6 < settleMs;
  if (isRemote && isSoonAfter) return true;
  if (facts.bytes % diskBlockBytes !== 0) return false;
  // A full disk usually stops its writer in the middle of a line.
  if (record.position.offset < facts.bytes || record.lacksLineFeed) return true;
  return isSoonAfter && record.repeatsUntil === facts.bytes;
}

async function hasNotGrown(file: TailedFile): Promise<boolean> {
  if (file.quietMs < writeMsMax) await sleep(writeMsMax - file.quietMs);
  return file.endsAt(file.facts.bytes);
}
