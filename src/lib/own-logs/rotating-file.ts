/** A log file that rotates. Any call may hang with its volume, so only the writer process uses it. */
import { once } from 'node:events';
import { open, stat, truncate } from 'node:fs/promises';
import { createStream, type RotatingFileStream } from 'rotating-file-stream';
import { lineBytesMax, rotationInterval } from './limits.js';
import { deleteOldest, fileMode, rotatedName, tidyRotated } from './rotated-files.js';
import type { OwnLogFileOptions } from './writer-protocol.js';

export class RotatingFile {
  readonly #options: OwnLogFileOptions;
  readonly #onRotated: () => void;
  #stream: RotatingFileStream | undefined;
  #rotations = 0;
  #rotatedMs = 0;
  #isTidy = false;

  /** @param onRotated notifies the caller that `tidy` is due */
  constructor(options: OwnLogFileOptions, onRotated: () => void) {
    this.#options = options;
    this.#onRotated = onRotated;
  }

  /** Whether an earlier run has left half a line. */
  async endsInMidLine(): Promise<boolean> {
    const size = await this.#size();
    if (!size) return false;
    const handle = await open(this.#options.file);
    try {
      return (await handle.read(Buffer.alloc(1), 0, 1, size - 1)).buffer.toString() !== '\n';
    } finally {
      await handle.close();
    }
  }

  /** Writes up to `lineBytesMax`, and returns how many bytes are in the file: fewer when the volume fills up. */
  async write(bytes: Buffer): Promise<number> {
    try {
      // Somebody has deleted or moved the file.
      if ((await this.#size()) === undefined) await this.close();
      const stream = this.#stream ?? (await this.#open());
      const rotations = this.#rotations;
      const before = await this.#size();
      const error = await new Promise<Error | null | undefined>((resolve) => stream.write(bytes, resolve));
      const after = await this.#size();
      // The stream reports a partial write as complete, and a failed rotation as a failed write. The size tells what happened.
      const grown = (after ?? Number.NaN) - (before ?? Number.NaN);
      if (!error && rotations !== this.#rotations && after === 0) return await this.#keptInRotated(bytes, before ?? 0);
      if (!error) return rotations === this.#rotations && grown > 0 ? Math.min(grown, bytes.length) : bytes.length;
      if (grown !== bytes.length) throw error;
      await this.close();
      return grown;
    } catch (error) {
      await this.close();
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOSPC' || code === 'EDQUOT') await deleteOldest(this.#options.file);
      throw error;
    }
  }

  /** Call this between writes, so that the files never have more than `totalBytes`. */
  async tidy(): Promise<void> {
    if (this.#isTidy) return;
    const { file, fileBytes, totalBytes } = this.#options;
    this.#isTidy = true;
    // The rest is for the current file and its compressed copy.
    await tidyRotated(file, totalBytes - 2 * fileBytes);
  }

  /**
   * Returns how many bytes of a write at `offset` are in the file that it has rotated. Half a line is cut off, to go
   * whole into the next file.
   */
  async #keptInRotated(bytes: Buffer, offset: number): Promise<number> {
    const rotated = rotatedName(this.#options.file, this.#rotatedMs);
    const grown = ((await this.#size(rotated)) ?? 0) - offset;
    if (grown <= 0 || grown >= bytes.length) return bytes.length;
    const kept = bytes.lastIndexOf('\n', grown - 1) + 1;
    await truncate(rotated, offset + kept);
    return kept;
  }

  async #open(): Promise<RotatingFileStream> {
    const { file, fileBytes, fileAgeMs } = this.#options;
    // A name has the time of the rotation, not of its interval: names must sort in the order of their lines.
    const nameOf = (time: number | Date | null): string =>
      time === null ? file : rotatedName(file, (this.#rotatedMs = Math.max(Date.now(), this.#rotatedMs + 1)));
    const stream = createStream(nameOf, {
      // The stream rotates after the write that reaches its size, and does not count one that waits for a rotation by age.
      size: `${fileBytes - 2 * lineBytesMax}B`,
      interval: rotationInterval(fileAgeMs) ?? '1d',
      intervalUTC: true,
      intervalBoundary: true,
      initialRotation: true,
      mode: fileMode,
    });
    // The callback of the next write gets the error too.
    stream.on('error', () => {});
    stream.on('rotation', () => (this.#rotations += 1));
    stream.on('rotated', () => {
      this.#isTidy = false;
      this.#onRotated();
    });
    await once(stream, 'open');
    this.#stream = stream;
    return stream;
  }

  async close(): Promise<void> {
    const stream = this.#stream;
    this.#stream = undefined;
    if (stream && !stream.closed) await new Promise<void>((resolve) => stream.destroy().once('close', resolve));
  }

  async #size(file: string = this.#options.file): Promise<number | undefined> {
    return (await stat(file).catch(() => undefined))?.size;
  }
}
