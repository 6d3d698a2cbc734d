/** Matches generations to files by content. Inodes and names only break ties between files whose content matches. */
import { edgeBytes, type Fingerprint } from '../common/fingerprint.js';
import type { FileGeneration, GenerationRecord } from './generation.js';
import type { TailedFile } from '../common/tailed-file.js';
import type { FileEntry, FileFacts } from '../common/paths.js';
import {
  distinctiveBytes,
  hasBirthTimes,
  hasReadBytes,
  hasUnexplainedWrite,
  isSameFile,
  latestWriteNs,
  mayBeRewritten,
  repeatedBytesMax,
  sharedEnd,
} from './proof.js';

/** An open file, with its entry unless it has no name that belongs to a source. */
export interface CandidateFile {
  readonly file: TailedFile;
  readonly entry: FileEntry | undefined;
}

export interface Placement extends CandidateFile {
  /** False if the file contains the bytes that were read, but not all the bytes that were seen. */
  readonly isWhole: boolean;
  /** The file was rewritten with the bytes that were already read, and these are too many to send again. */
  readonly isRewritten: boolean;
  /** The file may have been rewritten, but its new modification time could have another cause. */
  readonly isDoubted: boolean;
}

/** A generation may be in any file that has this fingerprint. */
interface Claim {
  readonly generation: FileGeneration;
  readonly fingerprint: Fingerprint;
}

/**
 * Assigns each generation the file that holds it, if any. No file is assigned twice.
 *
 * @param places ordered oldest first
 * @param isImport treats identical bytes as the same lines, even if they were rewritten
 */
export async function placeGenerations(
  generations: readonly FileGeneration[],
  places: readonly CandidateFile[],
  sources: ReadonlySet<string>,
  isImport: boolean,
): Promise<Map<FileGeneration, Placement>> {
  const placed = new Map<FileGeneration, Placement>();
  const free = new Set(places);
  const tryPlace = async ({ generation, fingerprint }: Claim, place: CandidateFile | undefined): Promise<void> => {
    if (!place || placed.has(generation) || !free.has(place)) return;
    const { record } = generation;
    if (generation.file !== place.file && !mayMove(record, fingerprint, place, sources)) return;
    if (!(await holds(place, record, fingerprint))) return;
    if (place.file.facts.inode !== record.inode && (await isArchiveOfPlaced(place.file, placed))) return;
    const isLive = place.entry?.isLive === true;
    const isRewritten = !isImport && (await mayBeRewritten(place.file, isLive, generation));
    if (isRewritten && record.position.offset <= repeatedBytesMax) return;
    if (!(await hasReadBytes(place.file, record))) return;
    const isDoubted = !isImport && !isRewritten && isLive && (await hasUnexplainedWrite(place.file, generation));
    placed.set(generation, { isWhole: fingerprint.offset >= record.seen.offset, isRewritten, isDoubted, ...place });
    free.delete(place);
  };
  const byInode = new Map(places.map((place) => [place.file.facts.inode, place]));
  const claims = generations.flatMap(claimsOf);
  const isSpokenFor = ({ file }: CandidateFile): boolean =>
    generations.some(
      ({ record }) => record.inode === file.facts.inode && record.state !== 'missing' && record.copyOf === undefined,
    );
  // The inode of a file that we keep open cannot have been reused.
  for (const claim of claims) {
    const { file, record } = claim.generation;
    const isWhole = claim.fingerprint.offset >= record.seen.offset;
    const place = byInode.get(record.inode);
    if (!file || !place || !isWhole || record.copyOf !== undefined) continue;
    if (record.state === 'live' && !place.entry)
      await tryPlace(claim, await longerVersionOf(file, record.source, free));
    if (!place.entry && file.facts.isDeleted)
      for (const other of free)
        if (!isSpokenFor(other) && (await isLongerCopy(other, file, record.source))) await tryPlace(claim, other);
    await tryPlace(claim, place);
  }

  // A renamed file keeps its generation, even if it has come to begin with all the lines of a longer one.
  for (const claim of claims) {
    const { record } = claim.generation;
    const place = byInode.get(record.inode);
    if (!place || place.entry?.isLive || record.state === 'missing' || record.copyOf !== undefined) continue;
    const isRenamed = hasBirthTimes && record.born !== '0' && isSameFile(place.file.facts, record);
    if (isRenamed && !place.file.isCompressed && claim.fingerprint.offset >= record.seen.offset)
      await tryPlace(claim, place);
  }

  // The longest claims go first, because a short one matches every file with the same beginning. An original goes
  // before its copy. A generation that was deleted under its live name is the least likely to have an archive, even in
  // its former inode.
  const rankOf = ({ generation: { record }, fingerprint }: Claim): number => {
    const wasDeleted = record.state !== 'live' && record.path === record.source;
    return 3 * fingerprint.offset + (record.copyOf !== undefined ? 0 : wasDeleted ? 1 : 2);
  };
  const open = claims.filter(({ generation }) => !placed.has(generation));
  for (const rank of [...new Set(open.map(rankOf))].sort((a, b) => b - a)) {
    const group = open.filter((claim) => rankOf(claim) === rank);
    for (const claim of group) await tryPlace(claim, byInode.get(claim.generation.record.inode));
    for (const claim of group) for (const place of free) await tryPlace(claim, place);
  }
  return placed;
}

/**
 * A generation stays in its open file when a compressor deletes that, so nothing claims the archive, and a later generation that begins
 * alike fits it. The lines alone prove nothing, as a job may repeat them. But compressors keep the time of the last write.
 */
async function isArchiveOfPlaced(
  archive: TailedFile,
  placed: ReadonlyMap<FileGeneration, CandidateFile>,
): Promise<boolean> {
  if (!archive.isCompressed) return false;
  for (const original of placed.values()) {
    const { facts, seen } = original.file;
    if ((original.entry && !facts.isDeleted) || !hasTimeOf(archive.facts, facts)) continue;
    if ((await copiedPart(archive, original))?.offset === seen.offset) return true;
  }
  return false;
}

/** A file system that keeps only seconds gives the same time to several runs of a job. */
function hasTimeOf(archive: FileFacts, original: FileFacts): boolean {
  if (original.modifiedNs % 1_000_000_000n === 0n) return false;
  return archive.modifiedNs < latestWriteNs(original) && original.modifiedNs < latestWriteNs(archive);
}

/**
 * Returns the fingerprint of an unknown file's end if the file is a copy of the beginning of another. Such a file is
 * made by `copytruncate` before it truncates, or is the archive of a file that is still open.
 */
export async function copiedPart(
  copy: TailedFile,
  { file: original, entry }: CandidateFile,
): Promise<Fingerprint | undefined> {
  const isPossible = entry?.isLive ? !wasWrittenBefore(copy.facts, original.facts) : copy.isCompressed || !entry;
  if (original.isCompressed || !isPossible) return undefined;
  if (copy.seen.offset >= edgeBytes && copy.seen.head !== original.seen.head) return undefined;
  const head = await copy.head();
  if (head.length === 0 || !head.equals((await original.head()).subarray(0, head.length))) return undefined;
  return sharedEnd(original, copy);
}

/** Whether a rotated file was made later than another and continues it, as when rsync brings a log that was rotated at its origin. */
export async function isLongerCopy(
  { file, entry }: CandidateFile,
  original: TailedFile,
  source: string,
): Promise<boolean> {
  if (entry?.source !== source || entry.isLive || entry.isLent || file.isCompressed || original.isCompressed)
    return false;
  const { seen, facts } = original;
  if (seen.offset === 0 || file.seen.offset <= seen.offset || file.facts.bornNs < facts.bornNs) return false;
  // The copy that `copytruncate` makes is older than the header that is written next.
  if (!facts.isDeleted && file.facts.bornNs <= facts.changedNs) return false;
  return (await sharedEnd(file, original)) !== undefined;
}

/** rsync and editors replace a file by a new one that has all its content. An archive of it shows a rotation instead. */
async function longerVersionOf(
  old: TailedFile,
  source: string,
  places: ReadonlySet<CandidateFile>,
): Promise<CandidateFile | undefined> {
  const { seen, facts } = old;
  const isDistinctive = seen.offset > distinctiveBytes;
  for (const place of places) {
    const { entry, file } = place;
    if (!entry || !(isDistinctive || (entry.source === source && seen.offset > 0)) || !(await file.has(seen))) continue;
    const isVersion = entry.isLive && (isDistinctive || hasReplaced(file.facts, facts));
    return isVersion && (await sharedEnd(file, old)) ? place : undefined;
  }
  return undefined;
}

/** Whether a file was there already when another was deleted, as when it is renamed over it. Deleting sets ctime. */
export function hasReplaced(file: FileFacts, old: FileFacts): boolean {
  return old.isDeleted && file.bornNs <= old.changedNs;
}

function claimsOf(generation: FileGeneration): Claim[] {
  const { seen, position } = generation.record;
  if (seen.offset <= position.offset) return [{ generation, fingerprint: position }];
  // Offset 0 would match every file.
  return [seen, position].filter(({ offset }) => offset > 0).map((fingerprint) => ({ generation, fingerprint }));
}

async function holds(
  { file, entry }: CandidateFile,
  record: GenerationRecord,
  fingerprint: Fingerprint,
): Promise<boolean> {
  if (!(await file.has(fingerprint))) return false;
  // A copy that has grown must be classified again.
  if (record.copyOf !== undefined) return entry?.isLive === false && (await file.end()).offset === fingerprint.offset;
  return fingerprint === record.position || file.has(record.position);
}

function mayMove(
  record: GenerationRecord,
  { offset }: Fingerprint,
  { file, entry }: CandidateFile,
  sources: ReadonlySet<string>,
): boolean {
  // A rename does not compress, so this file is a copy of the generation's archive in a reused inode.
  if (entry === undefined && file.isCompressed && record.state === 'live') return false;
  const isSameInode = file.facts.inode === record.inode;
  if (isSameInode && String(file.facts.bornNs) === record.born) return true;
  if (offset === 0) return false;
  if (entry === undefined) return isSameInode && !file.isCompressed;
  if (entry.source !== record.source && sources.has(record.source) && !isSameInode) return false;
  if (offset > distinctiveBytes) return true;
  return record.state === 'live' || (record.state === 'rotated' && (!entry.isLive || entry.source !== record.source));
}

/**
 * A file that was last written before another was created is an earlier generation with the same lines, not a copy. A
 * birth time is used only if it is evidently real.
 */
function wasWrittenBefore(file: FileFacts, other: FileFacts): boolean {
  return hasBirthTimes && other.bornNs <= other.modifiedNs && latestWriteNs(file) < other.bornNs;
}
