/** Opens shards in the snapshots, and keeps the last one, because a recovery's next call usually continues in it. */
import { noRepository, type RepositoryAccess } from '../../core/partition/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Timer } from '../../lib/base/ports/clock.js';
import type { SegmentCodec } from '../../lib/base/ports/segment-codec.js';
import type { NodeServiceParts } from '../../server/api/index.js';
import { SnapshotShard, type SnapshotSource } from './snapshot-shard.js';

export interface SnapshotCacheParts extends Pick<NodeServiceParts, 'environment' | 'services' | 'drain'> {
  readonly repository: RepositoryAccess | undefined;
  readonly codec: SegmentCodec;
}

const keepOpenMs = 60_000;

export class SnapshotCache {
  readonly #parts: SnapshotCacheParts;
  #open: { readonly key: string; readonly shard: SnapshotShard; readonly timer: Timer } | undefined;

  constructor(parts: SnapshotCacheParts) {
    this.#parts = parts;
  }

  sourceOf(partitionId: PartitionId, signal: AbortSignal): SnapshotSource {
    const { repository, codec } = this.#parts;
    if (repository === undefined) throw noRepository(partitionId);
    return { archive: repository.archive(partitionId), codec, signal };
  }

  /** @param erasures the ids of the listed ones. Any may have deleted the snapshot, whose records must then not come from memory */
  async open(name: string, manifest: string, erasures: readonly string[]): Promise<SnapshotShard> {
    const { services, environment, drain } = this.#parts;
    const source = this.sourceOf(services.router.partitionOf(name), drain);
    const key = JSON.stringify([name, manifest, erasures]);
    const shard = this.#open?.key === key ? this.#open.shard : await SnapshotShard.open(source, manifest, name);
    this.close();
    this.#open = { key, shard, timer: environment.clock.setTimer(keepOpenMs, () => this.close()) };
    return shard;
  }

  close(): void {
    this.#open?.timer.cancel();
    this.#open = undefined;
  }
}
