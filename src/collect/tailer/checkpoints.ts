import { createHash, randomInt, randomUUID } from 'node:crypto';
import { mkdir, open, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { TakenOverError } from './common/events.js';
import { isAbsence } from './common/paths.js';
import type { FilesPosition } from './position.js';

/** The local checkpoint. Its lines let the next run send unacknowledged records, even if the files are gone by then. */
export interface TailerCheckpoint {
  /** The record number of the first of `lines`. */
  readonly firstNumber: number;
  readonly lines: SavedLines;
  /** The position after the lines. */
  readonly files: FilesPosition;
}

/** Two lists of length-prefixed items: the values of the lines, and their other encoded fields. */
export class SavedLines {
  readonly values = new ByteBuffer(0);
  /** Lines after the last one with fields have no item here, so the list is usually empty. */
  readonly fields = new ByteBuffer(0);
  #linesWithoutFields = 0;

  constructor(values: Buffer = Buffer.alloc(0), fields: Buffer = Buffer.alloc(0)) {
    this.values.reserve(values.length);
    this.values.copy(values, 0, values.length);
    this.fields.reserve(fields.length);
    this.fields.copy(fields, 0, fields.length);
  }

  add(source: Buffer, start: number, end: number, fieldsStart = end, fieldsEnd = end): void {
    addItem(this.values, source, start, end);
    if (fieldsStart === fieldsEnd) this.#linesWithoutFields += 1;
    else {
      for (; this.#linesWithoutFields > 0; this.#linesWithoutFields -= 1) addItem(this.fields, source, 0, 0);
      addItem(this.fields, source, fieldsStart, fieldsEnd);
    }
  }

  all(): { value: Buffer; fields: Buffer }[] {
    const fields = itemsOf(this.fields.written);
    const none = Buffer.alloc(0);
    return itemsOf(this.values.written).map((value, index) => ({ value, fields: fields[index] ?? none }));
  }
}

function addItem(list: ByteBuffer, source: Buffer, start: number, end: number): void {
  list.reserve(4 + end - start);
  list.length = list.bytes.writeUInt32LE(end - start, list.length);
  list.copy(source, start, end);
}

function itemsOf(list: Buffer): Buffer[] {
  const items: Buffer[] = [];
  for (let start = 4; start <= list.length;) {
    const end = start + list.readUInt32LE(start - 4);
    items.push(list.subarray(start, end));
    start = end + 4;
  }
  return items;
}

export interface LocalCheckpoints {
  /** Returns undefined if there is no valid checkpoint. */
  load(): Promise<TailerCheckpoint | undefined>;
  /**
   * Resolves when the checkpoint is durable.
   *
   * @throws TakenOverError
   */
  save(checkpoint: TailerCheckpoint): Promise<void>;
}

/** A store that saves nothing, for a run without a usable state directory. */
export const noCheckpoints: LocalCheckpoints = {
  load: () => Promise.resolve(undefined),
  save: () => Promise.resolve(),
};

const formatVersion = 1;
const checksumLength = 64;
const suffix = '.checkpoint';
/** A younger checkpoint may be in use, or its stream may be so new that a replica does not know it. */
const unusedMs = 24 * 3_600_000;
const askedMax = 20;

/** One file, replaced atomically: the SHA-256 of the rest, a line of JSON, and the values of the lines. */
export class CheckpointFile implements LocalCheckpoints {
  readonly #path: string;
  readonly #key: object;
  /** The checksum of the file as this process has last read or written it. */
  #checksum = '';

  /** @param key identifies the checkpoint's owner */
  constructor(directory: string, key: object) {
    this.#path = path.join(directory, `${sha256(Buffer.from(JSON.stringify(key))).slice(0, 32)}${suffix}`);
    this.#key = key;
  }

  /**
   * Must be called before the other methods.
   * @throws if the directory cannot be written
   */
  async prepare(): Promise<void> {
    const { dir: directory, base: name } = path.parse(this.#path);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    // Runs that were killed during a write leave temporary files behind.
    for (const other of await readdir(directory))
      if (other.startsWith(`${name}.`)) await rm(path.join(directory, other), { force: true });
    await rm(await this.#writeTemporary([]), { force: true });
  }

  async load(): Promise<TailerCheckpoint | undefined> {
    const bytes = await readFile(this.#path).catch(absentAs(Buffer.alloc(0)));
    this.#checksum = bytes.toString('latin1', 0, checksumLength);
    return decoded(bytes);
  }

  async save({ firstNumber, files, lines }: TailerCheckpoint): Promise<void> {
    const fields = lines.fields.written.toString('base64') || undefined;
    const json = Buffer.from(
      `\n${JSON.stringify({ version: formatVersion, key: this.#key, firstNumber, files, fields })}\n`,
    );
    const checksum = sha256(json, lines.values.written);
    if (checksum === this.#checksum) return;
    const temporary = await this.#writeTemporary([Buffer.from(checksum), json, lines.values.written]);
    // A file that was deleted meanwhile is simply written again.
    const found = await this.#checksumOnDisk().catch(absentAs(this.#checksum));
    if (found !== this.#checksum) {
      await rm(temporary, { force: true });
      throw new TakenOverError(`another process has written ${this.#path}`);
    }
    // A missing temporary file does not prove a takeover, because cleaning the directory removes it too.
    const isRenamed = await rename(temporary, this.#path).then(() => true, absentAs(false));
    if (!isRenamed) return this.save({ firstNumber, files, lines });
    this.#checksum = checksum;
    // Windows cannot sync a directory.
    if (process.platform === 'win32') return;
    const directory = await open(path.dirname(this.#path), 'r');
    await directory.sync().finally(() => directory.close());
  }

  async #writeTemporary(parts: readonly Buffer[]): Promise<string> {
    const temporary = `${this.#path}.${randomUUID()}`;
    // The file is private because it holds log lines.
    const handle = await open(temporary, 'wx', 0o600);
    try {
      for (const part of parts) await handle.writeFile(part);
      if (parts.length > 0) await handle.datasync();
    } catch (error) {
      await rm(temporary, { force: true });
      throw error;
    } finally {
      await handle.close();
    }
    return temporary;
  }

  async #checksumOnDisk(): Promise<string> {
    const handle = await open(this.#path, 'r');
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(checksumLength)).finally(() => handle.close());
    return buffer.toString('latin1', 0, bytesRead);
  }
}

/** Removes long-unused checkpoints whose key is obsolete. Each call checks only a few, so that no run is delayed. */
export async function removeObsolete<Key>(
  directory: string,
  isObsolete: (key: Key) => Promise<boolean>,
): Promise<void> {
  const unused: string[] = [];
  for (const name of await readdir(directory).catch(() => [])) {
    const file = path.join(directory, name);
    const stats = name.endsWith(suffix) ? await stat(file).catch(() => undefined) : undefined;
    if (stats && Date.now() - stats.mtimeMs > unusedMs) unused.splice(randomInt(unused.length + 1), 0, file);
  }
  const remove = async (file: string): Promise<void> => {
    const saved = decoded<Key>(await readFile(file));
    if (saved && (await isObsolete(saved.key))) await rm(file);
  };
  await Promise.allSettled(unused.slice(0, askedMax).map(remove));
}

function decoded<Key>(bytes: Buffer): (TailerCheckpoint & { key: Key }) | undefined {
  const body = bytes.subarray(checksumLength);
  if (sha256(body) !== bytes.toString('latin1', 0, checksumLength)) return undefined;
  const end = body.indexOf(10, 1);
  const {
    version,
    fields = '',
    ...saved
  } = JSON.parse(body.toString('utf8', 0, end)) as TailerCheckpoint & {
    key: Key;
    version: number;
    fields?: string;
  };
  return version === formatVersion
    ? { ...saved, lines: new SavedLines(body.subarray(end + 1), Buffer.from(fields, 'base64')) }
    : undefined;
}

function sha256(...parts: Buffer[]): string {
  return parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest('hex');
}

function absentAs<Value>(value: Value): (error: unknown) => Value {
  return (error) => {
    if (isAbsence(error)) return value;
    throw error;
  };
}
