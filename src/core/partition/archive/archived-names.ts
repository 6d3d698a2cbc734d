/** Maps segment ids to the objects that a partition's archived snapshot references. The manifest is read on demand. */
import { orAborted } from '../../../lib/async/abort.js';
import type { Manifest, ManifestSegment, PartitionArchive } from '../../snapshot/index.js';
import type { CommittedArchive } from './committed-archive.js';

export type SegmentObjects = ReadonlyMap<number, ManifestSegment>;

export class ArchivedNames {
  readonly #committed: Pick<CommittedArchive, 'state'>;
  readonly #stopping: AbortSignal;
  readonly #onChanged: (names: SegmentObjects, before: SegmentObjects) => void;
  readonly #guessed = new Map<number, ManifestSegment>();
  #manifest = '';
  #names = new Map<number, ManifestSegment>();
  #loading: Promise<unknown> | undefined;

  constructor(
    committed: Pick<CommittedArchive, 'state'>,
    stopping: AbortSignal,
    onChanged: (names: SegmentObjects, before: SegmentObjects) => void,
  ) {
    this.#committed = committed;
    this.#stopping = stopping;
    this.#onChanged = onChanged;
  }

  /** Whether the manifest that was read last is the archived one. */
  get isCurrent(): boolean {
    return this.#manifest === this.#committed.state.manifest;
  }

  /**
   * Returns the cached object, which may be from an older manifest. A later snapshot nearly always references the same
   * one.
   */
  known(id: number): ManifestSegment | undefined {
    return this.#guessed.get(id) ?? this.#names.get(id);
  }

  /**
   * Returns the archived snapshot's objects by segment id.
   * @throws LogboomError as `PartitionArchive.read` does; the signal's reason
   */
  async current(archive: PartitionArchive, signal: AbortSignal): Promise<SegmentObjects> {
    for (let name = this.#committed.state.manifest; name !== this.#manifest; name = this.#committed.state.manifest) {
      this.#loading ??= archive
        .read(name, { signal: this.#stopping })
        .then((manifest) => this.note(name, manifest))
        .finally(() => (this.#loading = undefined));
      await orAborted(this.#loading, signal);
    }
    return this.#names;
  }

  note(name: string, { segments }: Manifest): void {
    if (name === this.#manifest) return;
    const before = this.#names;
    this.#manifest = name;
    this.#names = new Map();
    this.#guessed.clear();
    for (const segment of segments) this.#names.set(segment.id, segment);
    this.#onChanged(this.#names, before);
  }

  /** Remembers an object that was found by a listing, until the next manifest is read. */
  guess(object: ManifestSegment): void {
    this.#guessed.set(object.id, object);
  }
}
