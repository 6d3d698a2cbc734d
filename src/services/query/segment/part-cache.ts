/**
 * Caches small parts of local files that a worker has decoded, such as summaries, lists of fields and stripes of filters.
 *
 * The key is the `Part` object itself, which only the directory of its file has. A search reaches that directory by the
 * checksum in the file as it is now, so nothing of a file that an erasure has replaced is found again.
 */
import { getHeapStatistics } from 'node:v8';
import type { Part } from './part.js';

export const cacheBytesMax = Math.min(48 * 2 ** 20, getHeapStatistics().heap_size_limit / 16);

/** The entries, least recently used first. */
const cached = new Map<Part, { readonly value: unknown; readonly bytes: number; readonly path: string }>();
const entryBytes = 512;
let bytes = 0;

/**
 * A part must always be decoded by the same function.
 *
 * @param growth the approximate memory of the decoded part, for each of its uncompressed bytes
 */
export function cachedPart<Value>(path: string, part: Part, growth: number, decode: () => Value): Value {
  const entry = cached.get(part) ?? { value: decode(), bytes: entryBytes + growth * part.size, path };
  forget(part);
  cached.set(part, entry);
  for (bytes += entry.bytes; bytes > cacheBytesMax && cached.size > 0;) forget(cached.keys().next().value as Part);
  return entry.value as Value;
}

export function forgetParts(): void {
  cached.clear();
  bytes = 0;
}

export function forgetPartsOf(paths: ReadonlySet<string>): void {
  for (const [part, { path }] of cached) if (paths.has(path)) forget(part);
}

function forget(part: Part): void {
  bytes -= cached.get(part)?.bytes ?? 0;
  cached.delete(part);
}
