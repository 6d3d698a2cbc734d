/** Updates one generation with the result of a scan, and reports its rotation, edit or loss. */
import type { TailerLoss, TailerEvent } from '../common/events.js';
import { fromStart, isReadHere, lastWriteOf, type FileGeneration, type GenerationRecord } from './generation.js';
import type { Placement } from './identity.js';
import type { TailedFile } from '../common/tailed-file.js';

/** Binds a generation to the file that now holds it. */
export function moveGeneration(
  generation: FileGeneration,
  placement: Placement,
  hasSuccessor: boolean,
  onEvent: (event: TailerEvent, record?: GenerationRecord) => void,
): void {
  const { file, entry, isWhole, isRewritten, isDoubted } = placement;
  const { record } = generation;
  const { inode, bornNs } = file.facts;
  if (record.state === 'live' && !entry?.isLive && generation.file && !hasSuccessor) {
    const isCopied = generation.file.facts.inode !== inode && !generation.file.facts.isDeleted && !file.isCompressed;
    onEvent({ type: isCopied ? 'truncated' : 'replaced', file: record.source });
  }
  if (isRewritten)
    onEvent({
      type: 'edited',
      file: entry?.path ?? record.path,
      keptLines: record.lines,
      isOldGone: true,
    });
  if (isDoubted) {
    generation.doubtedAtMs = performance.now();
    onEvent({ type: 'doubted', file: entry?.path ?? record.path, keptLines: record.lines });
  }
  if (!isWhole) {
    // A shorter copy lacks the bytes written between the copy and the truncation.
    const isShortCopy = inode !== record.inode && !file.isCompressed && file.seen.offset < record.seen.offset;
    const { offset } = isShortCopy ? file.seen : record.position;
    const bytes = record.seen.offset - offset;
    if (!record.owner) onEvent({ type: 'loss', file: record.path, cause: 'truncated', bytes, offset }, record);
    record.seen = record.position;
  }
  if (record.state === 'live' || file.seen.offset > record.seen.offset) generation.activeAtMs = performance.now();
  if (record.isHistory && record.lines === 0 && entry?.givenIndex !== undefined)
    Object.assign(record, fromStart, { seen: file.seen, isHistory: false, finishedStamp: undefined });
  // A live file may be rewritten to the same size within one tick of the clock.
  if (entry?.isLive && !file.isCompressed) record.finishedStamp = undefined;
  Object.assign(record, { inode, born: String(bornNs), state: entry?.isLive ? 'live' : 'rotated' });
  if (entry) Object.assign(record, { path: entry.path, source: entry.source });
  if (!file.isCompressed) record.seen = file.seen;
  if (!entry?.isLive) record.trail = undefined;
  Object.assign(record, lastWriteOf(file));
  generation.entry = entry;
  generation.file = file;
}

/**
 * Marks a generation that no file holds as missing. Returns whether its content may reappear, and the loss to report, if any.
 *
 * @param file the file that held the generation, if it was open
 * @param added the generations that this scan has found
 */
export function markMissing(
  record: GenerationRecord,
  file: TailedFile | undefined,
  added: readonly FileGeneration[],
): { mayReturn: boolean; loss?: TailerLoss } {
  const { offset } = record.position;
  const wasLive = record.state === 'live';
  record.state = 'missing';
  const successors = added.filter((other) => other.record.source === record.source);
  const isTruncated =
    file !== undefined ||
    successors.some((other) => other.record.born === record.born && other.record.inode === record.inode);
  const mayReturn = !isTruncated && offset !== 0 && record.copyOf === undefined;
  if (!isReadHere(record) || record.isHistory) return { mayReturn };
  const bytes = record.finishedStamp === undefined || wasLive ? Math.max(0, record.seen.offset - offset) : 0;
  // A file that was last seen empty has no content to be recognized by. A new rotated file is taken for its archive.
  const isArchived =
    record.seen.offset === 0 &&
    successors.some((other) => other.record.state === 'rotated' && isReadHere(other.record));
  if (bytes === 0 && (!wasLive || isArchived)) return { mayReturn };
  const cause = isTruncated ? 'truncated' : 'deleted';
  return { mayReturn, loss: { type: 'loss', file: record.path, cause, bytes, offset } };
}
