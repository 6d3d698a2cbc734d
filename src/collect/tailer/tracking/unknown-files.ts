/** Decides where reading begins in the files that hold no known generation. */
import { fromStart, isReadHere, lastWriteOf } from './generation.js';
import type { FileGeneration, GenerationRecord, NewRecord } from './generation.js';
import { copiedPart, isLongerCopy, type CandidateFile } from './identity.js';
import type { TailedFile } from '../common/tailed-file.js';
import type { FileEntry, HistoryFilter } from '../common/paths.js';
import type { Successions } from './succession.js';

/** The state and the options of the tracker on which a new generation depends. */
export interface ScanContext {
  readonly seenSources: ReadonlySet<string>;
  readonly held: ReadonlyMap<TailedFile, FileEntry>;
  readonly isFirstScan: boolean;
  readonly history: HistoryFilter | undefined;
  readonly knownElsewhere: ((file: TailedFile) => Promise<NewRecord | undefined>) | undefined;
  readonly nextId: () => number;
}

/** A file that holds no known generation is a new one, a copy of another, or history. */
export async function classifyUnknown(
  context: ScanContext,
  unknown: readonly CandidateFile[],
  placed: ReadonlyMap<FileGeneration, CandidateFile>,
  { starts, doubts }: Successions,
): Promise<FileGeneration[]> {
  const { knownElsewhere } = context;
  const originals = [...placed].map(([{ record }, { file, entry }]) => ({ record, file, entry }));
  const fresh = (file: TailedFile): NewRecord => ({ repeatsUntil: doubts.get(file)?.repeatsUntil, ...fromStart });
  const live: FileGeneration[] = [];
  const rotated: FileGeneration[] = [];
  for (const { entry, file } of unknown)
    if (entry?.isLive) {
      const generation = newGeneration(
        context,
        entry,
        file,
        (await knownElsewhere?.(file)) ?? starts.get(file) ?? fresh(file),
      );
      live.push(generation);
      originals.push({ record: generation.record, file, entry });
    }
  for (const { entry, file } of unknown) {
    const isHeld = entry === context.held.get(file);
    // An empty file may be a copy that has just been started.
    if (!entry || entry.isLive || entry.isLent || (file.facts.bytes === 0 && !isHeld)) continue;
    // An archive without content may also be such a copy, while a file of that source is open under a temporary name.
    const isBegun = file.isCompressed && !file.isOpaque && file.seen.offset === 0;
    if (isBegun && originals.some((other) => !other.entry && other.record.source === entry.source)) continue;
    let start = starts.get(file);
    if (entry.givenIndex === undefined || context.seenSources.has(entry.source))
      for (const original of file.isCompressed ? originals : liveFirst(originals)) {
        if (start || original.record.source !== entry.source || original.record.copyOf !== undefined) continue;
        const position = await copiedPart(file, original);
        if (!position) continue;
        // Rotation makes one copy of a file. A second may be another generation with the same lines.
        const isTwin = ({ record, file: other }: Pick<FileGeneration, 'record' | 'file'>): boolean =>
          record.copyOf === original.record.id &&
          record.position.offset === position.offset &&
          other?.isCompressed === file.isCompressed &&
          !other.facts.isDeleted;
        if (!original.entry?.isLive && [...originals, ...rotated].some(isTwin))
          doubts.set(file, { repeatsUntil: position.offset });
        else start = { position, copyOf: original.record.id };
      }
    const shorter = start ? undefined : await shorterVersionOf({ file, entry }, placed);
    if (shorter) {
      const { position, lines, lacksLineFeed } = shorter.record;
      if (position.offset === shorter.file.seen.offset) start = { position, lines, lacksLineFeed };
      // The copy waits until the shorter file is read, or until that generation moves to it. A first scan cannot wait,
      // because it may be the only one.
      else if (!context.isFirstScan) continue;
    }
    start ??= await knownElsewhere?.(file);
    if (!start && isHistory(context, entry)) {
      // An archive is known by its stamp: it is not worth decompressing.
      start = {
        position: file.isCompressed ? fromStart.position : file.seen,
        isHistory: true,
        finishedStamp: file.facts.stamp,
      };
    }
    const generation = newGeneration(context, entry, file, start ?? fresh(file));
    rotated.push(generation);
    if (isHeld) originals.push({ record: generation.record, file, entry: undefined });
  }
  return [...rotated, ...live];
}

/** The copy that `copytruncate` is making may not be past a header yet, which a deleted file has too. */
function liveFirst<Original extends CandidateFile>(originals: readonly Original[]): Original[] {
  return originals.toSorted((a, b) => Number(b.entry?.isLive ?? false) - Number(a.entry?.isLive ?? false));
}

/** Records the history files that cannot be opened, so that a later scan does not take them for new files. */
export function unreadableHistory(context: ScanContext, unreadable: readonly FileEntry[]): FileGeneration[] {
  return unreadable
    .filter((entry) => isHistory(context, entry))
    .map((entry) =>
      newGeneration(context, entry, undefined, { ...fromStart, isHistory: true, finishedStamp: entry.stamp }),
    );
}

function isHistory(context: ScanContext, entry: FileEntry): boolean {
  if (entry.givenIndex !== undefined || context.seenSources.has(entry.source)) return false;
  return context.history?.(entry) ?? true;
}

function newGeneration(
  context: ScanContext,
  entry: FileEntry,
  file: TailedFile | undefined,
  start: NewRecord,
): FileGeneration {
  const record: GenerationRecord = {
    id: context.nextId(),
    source: entry.source,
    path: entry.path,
    inode: entry.inode,
    born: String(entry.bornNs),
    state: entry.isLive ? 'live' : 'rotated',
    lines: 0,
    seen: file === undefined || start.isHistory || start.copyOf !== undefined ? start.position : file.seen,
    mayHaveHole: context.seenSources.has(entry.source),
    ...(file && lastWriteOf(file)),
    ...start,
  };
  return { record, entry, file, activeAtMs: entry.isLive ? performance.now() : -Infinity };
}

/** The live or deleted file of which an unknown one is a longer copy. */
async function shorterVersionOf(
  copy: CandidateFile,
  placed: ReadonlyMap<FileGeneration, CandidateFile>,
): Promise<{ record: GenerationRecord; file: TailedFile } | undefined> {
  for (const [{ record }, { file, entry }] of placed)
    if (
      (entry?.isLive || file.facts.isDeleted) &&
      isReadHere(record) &&
      (await isLongerCopy(copy, file, record.source))
    )
      return { record, file };
  return undefined;
}
