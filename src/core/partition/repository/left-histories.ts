/** Looks up index entries in the histories from which the cluster has forked, where another copy may still be writing. */
import { asLsn } from '../../../lib/base/ids.js';
import { readIndexValue, unlessUnusable, type Manifest, type PartitionArchive } from '../../snapshot/index.js';
import type { ArchivingContext } from '../archive/archiving-context.js';

/** The maximum number of confirmed manifests that are tried until one can be read. */
const manifestsMax = 8;

export class LeftHistories {
  readonly #parts: ArchivingContext;
  /** The manifest that was last read in each prefix, because lookups come by the thousand. */
  readonly #known = new Map<string, { readonly name: string; readonly manifest: Pick<Manifest, 'chunks'> }>();

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
  }

  /**
   * Returns the value of the key, or else of the next one of its kind, in the newest snapshot of each history that has the entry of
   * `sealLsn` in common with this one. A segment that was sealed later may lack records that were erased only here,
   * and which the other history would bring back.
   *
   * @throws LogboomError REPOSITORY_UNAVAILABLE, REPOSITORY_MISMATCH, ...
   */
  async valuesOf(key: Uint8Array, sealLsn: number, signal: AbortSignal): Promise<Uint8Array[]> {
    const { partitionId, repository, segments } = this.#parts;
    if (repository?.pin === undefined || repository.pin.histories.length < 2) return [];
    const own = repository.archive(partitionId);
    // The absence of a value proves nothing in another repository.
    await own.requireSameRepository({ signal });
    // Until the first snapshot after the fork, the archived one is that of the history before.
    const isArchivedBefore = segments.remote.holds({ sealLsn }) && (await own.claims.confirmedLsn({ signal })) === 0;
    const values: Uint8Array[] = [];
    let later = own;
    for (const archive of repository.inherited(partitionId)) {
      const isCommon = (later === own && isArchivedBefore) || sealLsn <= (await later.claims.forkPoint({ signal }));
      if (!isCommon) break;
      later = archive;
      for (const { name } of (await archive.candidates(asLsn(0), { signal })).slice(0, manifestsMax)) {
        const found = await this.#lookUp(archive, name, key, signal).catch(unlessUnusable);
        if (found?.value !== undefined) values.push(found.value);
        if (found !== undefined) break;
      }
    }
    return values;
  }

  async #lookUp(
    archive: PartitionArchive,
    name: string,
    key: Uint8Array,
    signal: AbortSignal,
  ): Promise<{ readonly value: Uint8Array | undefined }> {
    let known = this.#known.get(archive.clusterId);
    if (known?.name !== name) {
      const { chunks } = await archive.readConfirmed(name, { signal });
      known = { name, manifest: { chunks } };
      this.#known.set(archive.clusterId, known);
    }
    return { value: await readIndexValue(archive, known.manifest, key, signal) };
  }
}
