/** Detects whether a file that matches no generation is an edited version, or an unreadable archive, of a known one. */
import { findTrail, hasOnlyLinesOf, trailAt, type TrailMatch } from './edits.js';
import type { EditEvent } from '../common/events.js';
import { edgeBytes, fingerprintOfEdges, hashOf } from '../common/fingerprint.js';
import type { FileGeneration, GenerationRecord, NewRecord } from './generation.js';
import { copiedPart, hasReplaced, type CandidateFile } from './identity.js';
import type { TailedFile } from '../common/tailed-file.js';
import type { FileEntry } from '../common/paths.js';
import { distinctiveBytes, isSameFile, wasMadeBeside, withSum } from './proof.js';

/** A generation that has no file with a name of its source. */
interface Predecessor {
  readonly record: GenerationRecord;
  /** The open file from which the generation can still be read to its end. */
  readonly file: TailedFile | undefined;
}

/** A file contains lines of a generation, but there is no proof that everything before its new lines is stored. */
interface Doubt {
  readonly repeatsUntil: number;
  /** The file replaced the old one, as an editor's output does, and the start of its new lines cannot be found. */
  readonly isMismatch?: boolean;
}

export interface Successions {
  readonly doubts: Map<TailedFile, Doubt>;
  readonly starts: Map<TailedFile, NewRecord>;
  readonly predecessors: Set<FileGeneration>;
  readonly edits: EditEvent[];
}

/** @param unknown oldest first */
export async function findSuccessions(
  unknown: readonly CandidateFile[],
  nameless: readonly FileGeneration[],
  placed: ReadonlyMap<FileGeneration, CandidateFile>,
): Promise<Successions> {
  const found: Successions = { doubts: new Map(), starts: new Map(), predecessors: new Set(), edits: [] };
  const copies = [...placed].flatMap(([{ record }, place]) => (record.copyOf === undefined ? [] : place));
  const places = [...unknown, ...copies];
  for (const { entry, file } of unknown)
    for (const generation of nameless) {
      const { record } = generation;
      if (entry?.source !== record.source || found.starts.has(file) || found.predecessors.has(generation)) continue;
      const before = { record, file: placed.get(generation)?.file };
      let start: NewRecord | Doubt | undefined;
      if (file.isOpaque) {
        if (!entry.isLive && isArchiveOf(file, before))
          start = { position: file.seen, finishedStamp: file.facts.stamp };
      } else if (!before.file || (entry.isLive && !(await hasArchive(before.file, record, places)))) {
        start = (await sameBeginning(file, entry, before)) ?? (await resumptionIn(file, before));
        if (start && 'position' in start)
          found.edits.push({
            type: 'edited',
            file: entry.path,
            keptLines: start.lines,
            ...(!before.file && { isOldGone: true }),
          });
      }
      if (start === undefined) continue;
      if ('position' in start) {
        found.starts.set(file, start);
        found.predecessors.add(generation);
      } else if (start.repeatsUntil > (found.doubts.get(file)?.repeatsUntil ?? 0)) found.doubts.set(file, start);
    }
  return found;
}

/** A compressor deletes the rotated file after the new one was made, just as an editor does. Only the archive tells them apart. */
async function hasArchive(
  old: TailedFile,
  record: GenerationRecord,
  places: readonly CandidateFile[],
): Promise<boolean> {
  if (record.state !== 'live') return false;
  for (const { entry, file } of places) {
    if (entry?.source !== record.source || entry.isLive || !file.isCompressed) continue;
    const isWhole = file.isOpaque
      ? isArchiveOf(file, { record, file: old })
      : (await copiedPart(file, { file: old, entry: undefined }))?.offset === old.seen.offset;
    if (isWhole) return true;
  }
  return false;
}

/** A file with the fingerprint of a generation is unknown only if it has failed the proof. */
async function sameBeginning(file: TailedFile, entry: FileEntry, before: Predecessor): Promise<Doubt | undefined> {
  const { state, path, position, copyOf, isHistory } = before.record;
  const end = before.file?.seen ?? position;
  if (end.offset === 0 || copyOf !== undefined || isHistory) return undefined;
  // A new live file may begin like any rotated one.
  if (state !== 'live' && entry.isLive && (path !== entry.path || end.offset <= distinctiveBytes)) return undefined;
  return (await file.has(end)) ? { repeatsUntil: end.offset } : undefined;
}

/** Finds where the new lines of an edited file begin. */
async function resumptionIn(file: TailedFile, before: Predecessor): Promise<NewRecord | Doubt | undefined> {
  const { record, file: old } = before;
  if (record.state !== 'live') return undefined;
  const match = old ? await matchOpen(file, old, record) : await matchGone(file, record);
  if (!('offset' in match)) {
    // A new file after an ordinary rotation may resemble the old one.
    if (old && !hasReplaced(file.facts, old.facts)) return undefined;
    const beginsAlike = record.position.offset > edgeBytes && file.seen.head === record.position.head;
    if (match.kind === 'none' && !beginsAlike) return undefined;
    return { repeatsUntil: (await file.end()).offset, isMismatch: !isSameFile(file.facts, record) };
  }
  const edges = await file.edgesAt(match.offset);
  const isProved = old
    ? wasMadeBeside(file.facts, old.facts) && (await hasOnlyLinesOf(file, match.lines, old))
    : match.kind === 'kept';
  if (!edges || !isProved || !isRestRead(edges.tail, record)) return { repeatsUntil: match.offset };
  const position = await withSum(fingerprintOfEdges(edges), file);
  const lacksLineFeed = !old && record.lacksLineFeed;
  return { position, lines: match.lines, lacksLineFeed, trail: await trailAt(file, position) };
}

/** Whether the bytes after the last LF are the rest of a UTF-16 line feed, or the line that was taken without one. */
function isRestRead(tail: Buffer, { trail }: GenerationRecord): boolean {
  const rest = tail.subarray(tail.lastIndexOf(10) + 1);
  return rest.every((byte) => byte === 0) || hashOf(rest) === trail?.restHash;
}

async function matchGone(file: TailedFile, { trail }: GenerationRecord): Promise<TrailMatch> {
  return trail ? findTrail(file, trail) : { kind: 'none' };
}

/**
 * The old file is read to its end, so the new one is read from after their common lines. Either may have grown since
 * the edit.
 */
async function matchOpen(file: TailedFile, old: TailedFile, record: GenerationRecord): Promise<TrailMatch> {
  const restBytes = record.lacksLineFeed ? 0 : (record.trail?.restBytes ?? 0);
  const oldEnd = await trailAt(old, old.seen);
  const match: TrailMatch = oldEnd ? await findTrail(file, { ...oldEnd, restBytes }) : { kind: 'none' };
  const newEnd = 'offset' in match || !hasReplaced(file.facts, old.facts) ? undefined : await trailAt(file, file.seen);
  if (!newEnd) return match;
  if (!('offset' in (await findTrail(old, { ...newEnd, isWholeFile: false })))) return match;
  const own = await findTrail(file, { ...newEnd, restBytes });
  return 'offset' in own ? own : match;
}

/**
 * Whether an archive that cannot be read holds nothing that will be missed. Compressors keep the time of the last write: if that
 * is still the one that was seen, nothing was added.
 */
function isArchiveOf(archive: TailedFile, { record, file }: Predecessor): boolean {
  if (record.modified === undefined || (!file && record.position.offset < record.seen.offset)) return false;
  const modifiedNs = file?.facts.modifiedNs ?? BigInt(record.modified);
  const archivedNs = archive.facts.modifiedNs;
  // Some compressors keep only microseconds, and bzip2 only the second, in which a live file may have been written
  // again.
  const isSecondOver = file !== undefined || record.state !== 'live' || record.isQuiet === true;
  const unitsNs = isSecondOver ? [1n, 1000n, 1_000_000_000n] : [1n, 1000n];
  return unitsNs.some((unit) => archivedNs === modifiedNs - (modifiedNs % unit));
}
