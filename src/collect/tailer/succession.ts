/** Whether a file in which no generation fits is a known one in another form: edited, or in an archive that cannot be read. */
import { findTrail, trailAt } from './edits.js';
import type { TrailMatch } from './edits.js';
import type { Edit } from './events.js';
import { edgeBytes, fingerprintOf } from './fingerprint.js';
import type { Generation, GenerationRecord, NewRecord } from './generation.js';
import { hasReplaced } from './identity.js';
import type { Place } from './identity.js';
import type { LogFile } from './log-file.js';

/** A generation that has no file with a name of its source. */
interface Predecessor {
  readonly record: GenerationRecord;
  /** Where it can still be read to its end. */
  readonly file: LogFile | undefined;
}

export interface Successions {
  readonly starts: Map<LogFile, NewRecord>;
  readonly predecessors: Set<Generation>;
  readonly edits: Edit[];
}

/** @param unknown oldest first */
export async function findSuccessions(
  unknown: readonly Place[],
  nameless: readonly Generation[],
  placed: ReadonlyMap<Generation, Place>,
): Promise<Successions> {
  const found: Successions = { starts: new Map(), predecessors: new Set(), edits: [] };
  for (const { entry, file } of unknown)
    for (const generation of nameless) {
      const { record } = generation;
      if (entry?.source !== record.source || found.starts.has(file) || found.predecessors.has(generation)) continue;
      const before = { record, file: placed.get(generation)?.file };
      let start: NewRecord | 'unclear' | undefined;
      if (file.isOpaque) {
        if (!entry.isLive && isArchiveOf(file, before))
          start = { position: file.seen, finishedStamp: file.facts.stamp };
      } else if (entry.isLive || !before.file) {
        start = await resumptionIn(file, before);
        const keptLines = start === 'unclear' ? undefined : start?.lines;
        if (start) found.edits.push({ type: 'edited', file: entry.path, keptLines });
      }
      if (start === undefined || start === 'unclear') continue;
      found.starts.set(file, start);
      found.predecessors.add(generation);
    }
  return found;
}

/** Where the new lines of an edited file begin. `unclear`: it seems to be an edited version, and nothing shows that. */
async function resumptionIn(file: LogFile, before: Predecessor): Promise<NewRecord | 'unclear' | undefined> {
  const { record } = before;
  if (record.state !== 'live') return undefined;
  const match = before.file ? await matchOpen(file, before.file, record) : await matchGone(file, record);
  // A new file after an ordinary rotation may resemble the old one, so there only the whole trail counts.
  if (before.file && !hasReplaced(file.facts, before.file.facts) && match.kind !== 'whole') return undefined;
  const edges = 'offset' in match ? await file.edgesAt(match.offset) : undefined;
  if (edges && 'lines' in match) {
    const position = fingerprintOf(edges);
    const lacksLineFeed = !before.file && record.lacksLineFeed;
    return { position, lines: match.lines, lacksLineFeed, trail: await trailAt(file, position) };
  }
  const beginsAlike = record.position.offset > edgeBytes && file.seen.head === record.position.head;
  return match.kind !== 'none' || beginsAlike ? 'unclear' : undefined;
}

async function matchGone(file: LogFile, { trail }: GenerationRecord): Promise<TrailMatch> {
  return trail ? findTrail(file, trail) : { kind: 'none' };
}

/** The old file is read to its end, so the new one is read behind all that both have. Either may have grown since the edit. */
async function matchOpen(file: LogFile, old: LogFile, record: GenerationRecord): Promise<TrailMatch> {
  const restBytes = record.lacksLineFeed ? 0 : (record.trail?.restBytes ?? 0);
  const oldEnd = await trailAt(old, old.seen);
  const match: TrailMatch = oldEnd ? await findTrail(file, { ...oldEnd, restBytes }) : { kind: 'none' };
  const newEnd = 'offset' in match || !hasReplaced(file.facts, old.facts) ? undefined : await trailAt(file, file.seen);
  if (!newEnd) return match;
  if ((await findTrail(old, { ...newEnd, isWholeFile: false })).kind !== 'whole') return match;
  const own = await findTrail(file, { ...newEnd, restBytes });
  return 'offset' in own ? own : match;
}

/**
 * Whether an archive that cannot be read holds nothing that will be missed. Compressors keep the time of the last write: if that
 * is still the one that was seen, nothing was added.
 */
function isArchiveOf(archive: LogFile, { record, file }: Predecessor): boolean {
  if (record.modified === undefined || (!file && record.position.offset < record.seen.offset)) return false;
  const modifiedNs = file?.facts.modifiedNs ?? BigInt(record.modified);
  const archivedNs = archive.facts.modifiedNs;
  // Some keep only microseconds, and bzip2 only the second, in which a live file may have been written again.
  const isSecondOver = file !== undefined || record.state !== 'live' || record.isQuiet === true;
  const unitsNs = isSecondOver ? [1n, 1000n, 1_000_000_000n] : [1n, 1000n];
  return unitsNs.some((unit) => archivedNs === modifiedNs - (modifiedNs % unit));
}
