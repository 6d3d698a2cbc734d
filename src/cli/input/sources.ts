import { ReadStream } from 'node:fs';
import { access, constants, open, stat } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import { sampleArchiveYears, sampleYears, type ReadAt } from '../../collect/tailer/file-years.js';
import type { LogYears } from '../../lib/parsers/event-time/years.js';
import { compressionOf, decompressed, headBytes } from '../../lib/content/compression.js';
import { CommandError } from '../common/failure.js';

export interface InputSource {
  /** The name to use in messages. */
  readonly name: string;
  /** The size of the input, or undefined if it is unknown. */
  readonly totalBytes: number | undefined;
  /** Whether a later run may find the last line longer. That cannot happen with an archive or a closed pipe. */
  readonly mayGrow: boolean;
  /** Whether the source can be read again at any offset, under its name. */
  readonly isRegularFile: boolean;
  /** When a file was last written. */
  readonly modifiedMs?: number | undefined;
  /** Samples a file for the years of dates that have none. */
  readonly years?: ((signal: AbortSignal) => Promise<LogYears | undefined>) | undefined;
  /** A chunk is valid until the next one is asked for. */
  chunks(signal: AbortSignal): AsyncIterable<Buffer>;
}

const chunkBytes = 256 * 1024;

/**
 * Checks that a file can be read, before anything is appended.
 *
 * @param binary do not decompress it
 */
export async function fileSource(path: string, binary: boolean): Promise<InputSource> {
  const facts = await stat(path);
  if (facts.isDirectory()) throw new CommandError('EISDIR', `${path} is a directory`, 'Give the files in it.');
  // Opening and closing a named pipe would end its writer.
  await access(path, constants.R_OK);
  const isPlainFile = facts.isFile() && (binary || compressionOf(await headOf(path)) === undefined);
  const chunks: InputSource['chunks'] = (signal) => contentOf(readFile(path, signal), binary, signal);
  const years: InputSource['years'] = (signal) =>
    isPlainFile ? yearsOf(path, facts.size, facts.mtimeMs) : sampleArchiveYears(chunks(signal), facts.mtimeMs);
  return {
    name: path,
    totalBytes: isPlainFile ? facts.size : undefined,
    mayGrow: isPlainFile,
    modifiedMs: facts.isFile() ? facts.mtimeMs : undefined,
    years: facts.isFile() ? years : undefined,
    // Files in /proc and /sys have no size, and a redirected standard input may have no name.
    isRegularFile: facts.isFile() && !/^\/(proc\/|sys\/|dev\/(fd\/|stdin$))/.test(path),
    chunks,
  };
}

export function streamSource(name: string, stream: Readable, binary: boolean): InputSource {
  return {
    name,
    totalBytes: undefined,
    // Node gives standard input this type when it is redirected from a file.
    mayGrow: stream instanceof ReadStream,
    isRegularFile: false,
    chunks: (signal) => contentOf(readStream(stream, signal), binary, signal),
  };
}

const headOf = (path: string): Promise<Buffer> => withFile(path, (read) => read(0, headBytes));

const yearsOf = (path: string, bytes: number, modifiedMs: number): Promise<LogYears | undefined> =>
  withFile(path, (read) => sampleYears(read, 0, bytes, modifiedMs));

async function withFile<Result>(path: string, use: (read: ReadAt) => Promise<Result>): Promise<Result> {
  const file = await open(path, 'r');
  try {
    return await use(async (offset, length) => {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, offset);
      return buffer.subarray(0, bytesRead);
    });
  } finally {
    await file.close();
  }
}

async function* contentOf(chunks: AsyncIterable<Buffer>, binary: boolean, signal: AbortSignal): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of binary ? chunks : decompressed(chunks)) {
      if (signal.aborted) return;
      yield chunk;
    }
  } catch (error) {
    // An interrupted read looks like a broken pipe or a truncated archive.
    if (!signal.aborted) throw error;
  }
}

async function* readStream(stream: Readable, signal: AbortSignal): AsyncGenerator<Buffer> {
  const onAbort = (): void => void stream.destroy();
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    for await (const chunk of stream) yield typeof chunk === 'string' ? Buffer.from(chunk) : (chunk as Buffer);
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

async function* readFile(path: string, signal: AbortSignal): AsyncGenerator<Buffer> {
  const file = await open(path, 'r');
  try {
    const buffer = Buffer.allocUnsafeSlow(chunkBytes);
    for (;;) {
      if (signal.aborted) return;
      const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
