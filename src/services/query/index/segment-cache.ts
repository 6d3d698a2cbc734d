/** The segment files that a thread read last, without their filters. Decoding them again would be most of a count by label. */
import { statSync } from 'node:fs';
import type { Block, Segment } from '../common/blocks.js';
import { SegmentFile } from './segment-file.js';

/** Of directories and summaries as they are encoded, a few KiB a file. Decoded they take several times as much. */
const cachedBytesMax = 2 * 2 ** 20;
/** File times are coarse: a file this new could change again and keep its time. */
const settledMs = 100;

/** The one that was used last comes last. */
const cached = new Map<string, { readonly version: string; readonly file: SegmentFile }>();
let lastRead: SegmentFile | undefined;

/**
 * Undefined when the file is gone or damaged. Damage that shows later makes the blocks rule out less. While the file stays as it
 * is, the answer may be the same array again.
 */
export function readSegment({ path }: Segment): Block[] | undefined {
  lastRead?.dropStripes();
  const version = versionOf(path);
  const known = cached.get(path);
  cached.delete(path);
  makeRoom();
  lastRead = known !== undefined && known.version === version ? known.file : SegmentFile.open(path);
  if (lastRead !== undefined && version !== undefined) cached.set(path, { version, file: lastRead });
  return lastRead?.blocks;
}

/** Files grow after they were cached, when their summaries are asked for. */
function makeRoom(): void {
  let bytes = 0;
  for (const { file } of cached.values()) bytes += file.encodedBytes;
  for (const [path, { file }] of cached) {
    if (bytes <= cachedBytesMax) return;
    cached.delete(path);
    bytes -= file.encodedBytes;
  }
}

/** Changes with the file; undefined when that cannot be relied on. */
function versionOf(path: string): string | undefined {
  try {
    const { ino, size, ctimeMs } = statSync(path);
    return Date.now() - ctimeMs < settledMs ? undefined : `${ino} ${size} ${ctimeMs}`;
  } catch {
    return undefined;
  }
}
