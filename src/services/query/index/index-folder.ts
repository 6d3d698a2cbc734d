/** Keeps the catalog and the files on the disk in step. Calls that return a promise must not overlap with each other, or with a build. */
import { isDiskError, syncIfThere } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { batchHolding, historyReader } from '../../../core/streams/index.js';
import { overlaps, recordsIn } from '../common/spans.js';
import { unlessUnavailable, type Catalog, type IndexedReplica } from './catalog.js';
import { decodeTable, tablePathOf, type FileTable } from './file-table.js';
import type { DerivedFile } from './indexed-stream.js';

/** Earlier releases take this for the folder of a stream that is gone, so they delete it after a downgrade. */
const folderName = '0-0-0';
const streamFolderPattern = /^\d+-\d+-\d+$/;

export class IndexFolder {
  readonly path: string;
  readonly #root: string;
  readonly #environment: Pick<Environment, 'disk' | 'clock'>;
  readonly #catalog: Catalog;
  /** The time at which each file that is out of use is deleted, by path. */
  readonly #retired = new Map<string, number>();

  constructor(environment: Pick<Environment, 'disk' | 'clock'>, dataDirectory: string, catalog: Catalog) {
    this.#environment = environment;
    this.#root = `${dataDirectory}/search-index`;
    this.path = `${this.#root}/${folderName}`;
    this.#catalog = catalog;
  }

  /** Gives the streams of new replicas and new stores those slices of the files that match their records. */
  async verify(replicas: readonly IndexedReplica[]): Promise<void> {
    const unverified = replicas.filter(({ isVerified }) => !isVerified);
    if (unverified.length === 0) return;
    for (const own of unverified) own.isVerified = true;
    const { disk } = this.#environment;
    const found: { readonly path: string; readonly bytes: number }[] = [];
    for (const path of (await this.#paths()).filter((each) => each.endsWith('.seg')))
      found.push({ path, bytes: (await disk.status(path).catch(() => undefined))?.sizeBytes ?? 0 });
    // A merged file comes before those that it has replaced.
    for (const { path, bytes } of found.sort((a, b) => b.bytes - a.bytes)) {
      const text = Buffer.from(await disk.readFile(tablePathOf(path)).catch(() => new Uint8Array(0)));
      const table = decodeTable(path, text.toString());
      if (table === undefined || this.#retired.has(path)) continue;
      const file = this.#catalog.files.get(path) ?? {
        segment: table.segment,
        fileBytes: bytes + text.length,
        slices: [],
      };
      this.#catalog.files.set(path, file);
      for (const own of unverified) await this.#adopt(file, table, own).catch(unlessUnavailable);
    }
  }

  /** Logs that agree in an entry agree in all before it, so the partition's newest batch in the file stands for the others. */
  async #adopt(file: DerivedFile, { slices }: FileTable, own: IndexedReplica): Promise<void> {
    const { replica } = own;
    let end = 0;
    const claimed = slices.flatMap((slice) => {
      end += recordsIn(slice);
      const owner = slice.partition === replica.partitionId ? own.find(slice.id) : undefined;
      if (owner?.stamp !== slice.stamp || owner.isDisabled) return [];
      // Records that have left the disk need no index, and looking one up would wait for the repository.
      const isThere =
        slice.toSeq > Math.max(owner.view.firstSeq, owner.sealed.localSeq) && slice.toSeq <= owner.view.nextSeq;
      return isThere ? [{ ...slice, owner, shift: end - slice.toSeq }] : [];
    });
    if (claimed.length === 0) return;
    const newest = claimed.reduce((a, b) => (b.lsn > a.lsn ? b : a));
    const batch = await batchHolding(historyReader(replica), newest.owner.view, newest.toSeq - 1);
    const isSame =
      batch?.endSeq === newest.toSeq && batch.lsn === newest.lsn && batch.appendTimeMs === newest.appendTimeMs;
    if (!isSame || this.#retired.has(file.segment.path)) return;
    for (const slice of claimed)
      if (!slice.owner.slices.some((other) => overlaps(other, slice))) slice.owner.add(file, slice, slice.shift);
    file.slices = file.slices
      .filter(({ owner }) => !owner.isReleased)
      .sort((a, b) => a.fromSeq + a.shift - (b.fromSeq + b.shift));
  }

  /** Takes the file out of use. @param graceMs how long it stays for the searches that know of it */
  retire(file: DerivedFile, graceMs = 0): void {
    this.#catalog.remove(file);
    this.#retired.set(file.segment.path, this.#environment.clock.monotonicMs() + graceMs);
  }

  async deleteRetired(dueMs = this.#environment.clock.monotonicMs()): Promise<void> {
    for (const [path, atMs] of this.#retired) {
      if (atMs > dueMs) continue;
      // The sweep finds a file that this fails to delete.
      this.#retired.delete(path);
      for (const each of [tablePathOf(path), path]) await this.#environment.disk.removeTree(each);
    }
  }

  /** Deletes unknown files, and the folders that earlier releases kept for each stream. Returns the files in use that are missing. */
  async sweep(): Promise<DerivedFile[]> {
    const { disk } = this.#environment;
    const { files } = this.#catalog;
    for (const name of await this.#names(this.#root))
      if (name !== folderName && streamFolderPattern.test(name)) await disk.removeTree(`${this.#root}/${name}`);
    const known = new Set([...files.keys(), ...this.#retired.keys()].flatMap((path) => [path, tablePathOf(path)]));
    const paths = new Set(await this.#paths());
    for (const path of paths) if (!known.has(path)) await disk.removeTree(path);
    return [...files.values()].filter(({ segment }) => !paths.has(segment.path));
  }

  /** Durably deletes all but the files in use. */
  async purge(): Promise<void> {
    await this.deleteRetired(Infinity);
    await this.sweep();
    for (const folder of [this.path, this.#root]) await syncIfThere(this.#environment.disk, folder);
  }

  async #paths(): Promise<string[]> {
    return (await this.#names(this.path)).map((name) => `${this.path}/${name}`);
  }

  #names(folder: string): Promise<string[]> {
    return this.#environment.disk.list(folder).catch((error: unknown) => {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    });
  }
}
