/** Locates the already-read lines in an edited version of a file, where offsets and fingerprints no longer match. */
import { ContentError } from '../../../lib/content/content-error.js';
import { edgeBytes, hashOf, type Fingerprint } from '../common/fingerprint.js';
import type { TailedFile } from '../common/tailed-file.js';

/** The last lines before a position. */
export interface Trail {
  /** A four-byte hash per line, oldest first, in base64. */
  readonly hashes: string;
  /** The number of bytes between the last LF and the position: the rest of a UTF-16 line feed, or an unterminated line. */
  readonly restBytes: number;
  readonly restHash?: string;
  /** The file had no other lines. */
  readonly isWholeFile: boolean;
}

/**
 * - `whole`: a long run of the trail's last lines ends at `offset`. That proves nothing about the lines before them.
 * - `kept`: the file has nothing before `offset` but lines of the trail, in their order and up to its last one.
 * - `similar`: the file has many of the lines, but does not show where the new ones begin.
 */
export type TrailMatch =
  | { readonly kind: 'whole' | 'kept'; readonly offset: number; readonly lines: number }
  | { readonly kind: 'similar' | 'none' };

const trailLinesMax = 1024;
/** A run must be longer than a stack trace, which a log may repeat exactly. */
const runLinesMax = 512;
const trailBytesMax = 128 * 1024;
const distinctLinesMin = 4;
const lineFeed = 10;
const emptyHash = 0x811c9dc5 | 0;

/** Returns undefined if the file no longer has that position, or has no line before it. */
export async function trailAt(file: TailedFile, { offset, tail }: Fingerprint): Promise<Trail | undefined> {
  if (file.isCompressed) return undefined;
  const bytes = await file.bytesBefore(offset, trailBytesMax);
  if (hashOf(bytes.subarray(-edgeBytes)) !== tail) return undefined;
  const linesEnd = bytes.lastIndexOf(lineFeed) + 1;
  const hashes = Buffer.alloc(4 * trailLinesMax);
  let at = hashes.length;
  let end = linesEnd;
  while (end > 0 && at > 0) {
    const start = bytes.subarray(0, end - 1).lastIndexOf(lineFeed) + 1;
    if (start === 0 && bytes.length < offset) break;
    at -= 4;
    const line = start === 0 ? firstLineOf(bytes) : { hash: emptyHash, start };
    hashes.writeInt32LE(hashed(line.hash, bytes, line.start, end), at);
    end = start;
  }
  if (at === hashes.length) return undefined;
  return {
    hashes: hashes.toString('base64', at),
    restBytes: bytes.length - linesEnd,
    restHash: hashOf(bytes.subarray(linesEnd)),
    isWholeFile: end === 0,
  };
}

/** Reads the file until it has found the whole trail. */
export async function findTrail(file: TailedFile, trail: Trail): Promise<TrailMatch> {
  const encoded = Buffer.from(trail.hashes, 'base64');
  const wanted = Array.from({ length: encoded.length / 4 }, (_, index) => encoded.readInt32LE(4 * index));
  const run = wanted.slice(-runLinesMax);
  const unseen = new Set(run);
  const distinct = unseen.size;
  const isRunLong = (!trail.isWholeFile || run.length < wanted.length) && areDistinctive(run);
  // This ring buffer holds the hashes of the newest lines.
  const recent: number[] = [];
  let match: TrailMatch = { kind: 'none' };
  let lines = 0;
  for await (const ends of lineEnds(file))
    for (const { hash, end } of ends) {
      recent[lines % wanted.length] = hash;
      lines += 1;
      unseen.delete(hash);
      if (hash !== wanted.at(-1)) continue;
      const offset = end + trail.restBytes;
      const isKept = lines <= wanted.length && isSubsequence(recent, wanted);
      if (isRunLong && run.every((line, index) => line === recent[(lines - run.length + index) % wanted.length]))
        return { kind: isKept ? 'kept' : 'whole', offset, lines };
      if (isKept) match = areDistinctive(recent) ? { kind: 'kept', offset, lines } : { kind: 'similar' };
    }
  return match.kind === 'none' && 2 * unseen.size < distinct ? { kind: 'similar' } : match;
}

/** Whether the first `count` lines of a file are all in `old`, in the same order. */
export async function hasOnlyLinesOf(file: TailedFile, count: number, old: TailedFile): Promise<boolean> {
  const oldChunks = lineEnds(old);
  let oldEnds: { hash: number }[] = [];
  let at = 0;
  let found = 0;
  for await (const ends of lineEnds(file))
    for (const { hash } of ends) {
      while (oldEnds[at++]?.hash !== hash) {
        if (at < oldEnds.length) continue;
        const next = await oldChunks.next();
        if (next.done) return false;
        [oldEnds, at] = [next.value, 0];
      }
      if (++found === count) return true;
    }
  return false;
}

/** Whether these lines are so repetitive that a writer may plausibly log them again. */
export function isRepetitive(text: Buffer): boolean {
  return !areDistinctive(text.toString('latin1').trimEnd().split('\n'));
}

async function* lineEnds(file: TailedFile): AsyncGenerator<{ hash: number; end: number }[]> {
  let hash = emptyHash;
  let offset = 0;
  try {
    for await (const chunk of file.chunks(0)) {
      const ends = [];
      let start = 0;
      if (offset === 0) ({ hash, start } = firstLineOf(chunk));
      for (let end; (end = chunk.indexOf(lineFeed, start) + 1) > 0; start = end, hash = emptyHash)
        ends.push({ hash: hashed(hash, chunk, start, end), end: offset + end });
      hash = hashed(hash, chunk, start, chunk.length);
      offset += chunk.length;
      yield ends;
    }
  } catch (error) {
    // The reader reports the damage when it gets there.
    if (!(error instanceof ContentError)) throw error;
  }
}

/**
 * A line keeps its hash when an edit moves it after the byte order mark. In UTF-16LE other lines begin with the NUL of
 * a line feed.
 */
function firstLineOf(head: Buffer): { hash: number; start: number } {
  const mark = /^(fffe|feff|efbbbf)/.exec(head.toString('hex', 0, 3))?.[0] ?? '';
  return { hash: mark === 'fffe' ? hashed(emptyHash, Buffer.alloc(1), 0, 1) : emptyHash, start: mark.length / 2 };
}

/** Computes FNV-1a. A match needs several consecutive lines, so 32 bits are enough. */
function hashed(before: number, bytes: Buffer, start: number, end: number): number {
  let hash = before;
  for (let at = start; at < end; at += 1) hash = Math.imul(hash ^ (bytes[at] ?? 0), 0x01000193);
  return hash;
}

/** A match of only a few lines, or of repetitive ones, could be a coincidence. */
function areDistinctive(lines: readonly (number | string)[]): boolean {
  return new Set(lines).size >= Math.max(distinctLinesMin, lines.length / 4);
}

function isSubsequence(part: readonly number[], whole: readonly number[]): boolean {
  let from = 0;
  return part.every((line) => (from = whole.indexOf(line, from) + 1) > 0);
}
