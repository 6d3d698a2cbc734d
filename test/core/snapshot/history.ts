import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import type { PartitionArchive, WriteSnapshotParts } from '../../../src/core/snapshot/index.js';
import { updateStreamCommand } from '../../../src/core/streams/index.js';
import { SealedPartition } from '../streams/support/sealed-partition.js';
import { append, reasonOf, StoredPartition, TestRepository } from './support.js';

export const fileBytes = 2000;
export const fileOf = (id: number): Uint8Array => Buffer.alloc(fileBytes, `segment ${id} `);
export const flip = (bytes: Uint8Array): Uint8Array => bytes.map((byte, at) => (at === 7 ? byte ^ 1 : byte));

/** A stream whose history is sealed, and a repository. */
export class History {
  readonly repository = new TestRepository();
  readonly store = this.repository.store;
  readonly log = new SealedPartition();
  stored!: StoredPartition;

  static async of(segments: number, limits: { localBytes?: number } = {}): Promise<History> {
    const history = new History();
    history.log.create('a');
    if (limits.localBytes !== undefined)
      history.log.run(updateStreamCommand(history.log.view('a'), limits, history.log.limits));
    history.stored = await StoredPartition.create();
    await history.seal(segments);
    return history;
  }

  async seal(segments: number): Promise<void> {
    for (let at = 0; at < segments; at += 1) {
      await append(this.log, this.stored, 3);
      const { type, segment } = await this.log.build('a');
      const sha256 = createHash('sha256').update(fileOf(segment.id)).digest('hex');
      expect(this.log.run({ type, segment: { ...segment, sha256, fileBytes } }).type).toBe('segment-sealed');
    }
    await append(this.log, this.stored, 1);
  }

  async deleteStream(): Promise<void> {
    this.log.run({ type: 'delete-stream', streamId: this.log.view('a').id } as never);
    await this.stored.apply(this.log.log);
  }

  write(archive: PartitionArchive, options: Partial<WriteSnapshotParts> = {}) {
    return this.stored.write(archive, { loadSegment: async ({ id }) => fileOf(id), ...options });
  }

  /** An attempt that ends before its manifest. */
  async interrupted(archive: PartitionArchive): Promise<void> {
    this.store.intercept = ({ kind, name }) => (kind === 'put' && name.includes('/manifests/') ? 'fail' : undefined);
    expect(await reasonOf(this.write(archive))).toBe('REPOSITORY_UNAVAILABLE');
    this.store.intercept = undefined;
  }

  get objects(): string[] {
    return this.store.names('/segments/');
  }

  requests(kind: string): number {
    return this.store.operations.filter((one) => one.kind === kind && one.name.includes('/segments/')).length;
  }
}
