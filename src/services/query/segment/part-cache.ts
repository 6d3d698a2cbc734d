/**
 * Caches small parts of local files that a worker has decoded, such as summaries, lists of fields and stripes of filters.
 *
 * The key is the `Part` object itself, which belongs to the cached directory of its file. When an erasure replaces the file, its
 * checksum or its name changes and the directory is read again, with new `Part` objects. So a search never finds a part of the old file.
 */
import { getHeapStatistics } from 'node:v8';
import type { Part } from './part.js';
import { ScanCache } from './scan-cache.js';

export const cacheBytesMax = Math.min(48 * 2 ** 20, getHeapStatistics().heap_size_limit / 16);

const cached = new ScanCache<Part, { readonly value: unknown; readonly path: string }>(2 * cacheBytesMax);
const entryBytes = 512;

/**
 * A part must always be decoded by the same function.
 *
 * @param growth the approximate memory of the decoded part, for each of its uncompressed bytes
 */
export function cachedPart<Value>(path: string, part: Part, growth: number, decode: () => Value): Value {
  const entry =
    cached.get(part) ?? cached.offer(part, { value: decode(), path }, entryBytes + Math.ceil(growth * part.size));
  return entry.value as Value;
}

export function forgetParts(): void {
  cached.deleteWhere(() => true);
}

export function forgetPartsOf(paths: ReadonlySet<string>): void {
  cached.deleteWhere(({ path }) => paths.has(path));
}
