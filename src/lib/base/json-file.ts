/**
 * Small JSON files that people can read and that are replaced atomically. Their formats, each with its own version
 * field and checksum, are in platform/checksummed-json.ts and partition/manager/replica-file.ts.
 */
import { replaceFile, type Disk } from './ports/disk.js';

export function encodeJson(value: unknown): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify(value, null, 2)}\n`);
}

/** @throws SyntaxError, TypeError */
export function parseObject(bytes: Uint8Array): Record<string, unknown> {
  const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new TypeError('not an object');
  return value as Record<string, unknown>;
}

/**
 * Returns the object in a file, or undefined when there is no such file.
 *
 * @param damaged makes the error that is thrown when the file holds anything else
 */
export async function readJsonFile(
  disk: Disk,
  file: string,
  damaged: () => Error,
): Promise<Record<string, unknown> | undefined> {
  if (!(await disk.exists(file))) return undefined;
  const bytes = await disk.readFile(file);
  try {
    return parseObject(bytes);
  } catch {
    throw damaged();
  }
}

/** Resolves when the file is durable. */
export function writeJsonFile(disk: Disk, file: string, value: object): Promise<void> {
  return replaceFile(disk, file, encodeJson(value));
}
