/** A client that writes batches with labels, and reads them back with the codec and without it. */
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { batchOf } from './node-calls.js';
import { OwnStreamClient } from './own-stream-client.js';
import { labelsOf, pairsText } from './records.js';

export class LabelWriter extends OwnStreamClient {
  protected async step(): Promise<void> {
    // Now and then larger than the smallest page, so that it is cut for readers of the codec too.
    const { values } = this.newBatch(this.random.chance(0.1) ? 40 : this.random.integer(1, 4));
    const { firstSeq } = await this.append(batchOf(values, true, true), {});
    const seq = this.random.integer(this.random.chance(0.5) ? 0 : firstSeq, firstSeq + values.length - 1);
    await this.#check(seq, [Codec.none, Codec.zstd]);
    await this.#check(seq, [Codec.none, Codec.zstd, Codec.zstdLabels]);
  }

  async #check(seq: number, acceptCodecs: readonly Codec[]): Promise<void> {
    const direction = this.random.chance(0.5) ? 'forward' : 'backward';
    const maxBytes = this.random.pick([1024, 1 << 20]);
    const request = { start: { type: 'seq', seq }, direction, limit: 30, maxBytes, acceptCodecs } as const;
    const page = await this.callLeader(this.stream, (node) => node.readPage(this.stream, request));
    this.read(page);
    for (const { seq, value, attributes = '', hasLabels } of page.records) {
      const written = pairsText(Object.entries(labelsOf(value)));
      this.cluster.verdict.require(
        attributes === written,
        'labels-are-kept',
        () =>
          `${this.name}: seq ${seq}, read with codecs ${acceptCodecs.join()}, has "${attributes}", not "${written}"`,
      );
      if (written === '') continue;
      this.cluster.count(hasLabels ? 'records read with labels' : 'records read with labels as attributes');
    }
  }
}
