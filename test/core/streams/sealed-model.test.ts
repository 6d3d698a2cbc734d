/** Sealing changes no answer: two partitions get the same commands, and only one of them is sealed. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Codec } from '../../../src/lib/base/ports/compressor.js';
import {
  batchHolding,
  firstSeqCommand,
  firstSeqHeld,
  retentionCommand,
  seqAtTime,
  type AppendCommand,
} from '../../../src/core/streams/index.js';
import { rounds } from '../../support/rounds.js';
import { SealedPartition } from './support/sealed-partition.js';

const name = 'app';

class Twins {
  readonly sealed = new SealedPartition();
  readonly plain = new SealedPartition();
  readonly #sent: AppendCommand[] = [];
  readonly #numbers = [0, 0, 0];
  #epoch = 1;
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
    for (const partition of this.#both) {
      partition.timeMs = 1_700_000_000_000;
      partition.create(name, { retentionAgeMs: 150, retentionBytes: 2500 });
    }
  }

  get #both() {
    return [this.sealed, this.plain];
  }

  below(bound: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * bound);
  }

  /** Both must answer alike. The one that is not sealed then gets entries that change nothing, so that their LSNs stay equal. */
  async #alike<Answer>(ask: (partition: SealedPartition) => Promise<Answer>) {
    const answers: unknown[] = [];
    for (const partition of this.#both) {
      answers.push(await ask(partition).catch(({ reason, message }: Record<string, unknown>) => ({ reason, message })));
    }
    this.#pad();
    expect(answers[0]).toEqual(answers[1]);
    return answers[0] as Answer;
  }

  #pad(): void {
    while (this.plain.log.length < this.sealed.log.length) this.plain.run({ type: 'abort-segments', ids: [] });
  }

  async append(): Promise<void> {
    const texts = Array.from({ length: 1 + this.below(5) }, () => 'x'.repeat(this.below(30)));
    const number = this.below(4);
    const producer =
      number < 3 ? { id: `p${number}`, epoch: this.#epoch, firstRecordNumber: this.#numbers[number] } : undefined;
    const codec = this.below(2) === 0 ? Codec.none : Codec.zstd;
    const command = await this.plain.appendCommand(name, texts, { producer }, codec);
    const stepMs = this.below(40) === 0 ? 100_000 : this.below(4);
    for (const partition of this.#both) partition.timeMs += stepMs;
    expect((await this.#alike((partition) => partition.propose(command))).type).toBe('appended');
    if (stepMs === 100_000) for (const partition of this.#both) partition.timeMs -= stepMs;
    if (producer === undefined) return;
    this.#numbers[number] += texts.length;
    this.#sent.push(command);
  }

  async repeat(): Promise<void> {
    const sent = this.#sent[this.below(this.#sent.length)];
    if (sent === undefined) return;
    this.#epoch += this.below(8) === 0 ? 1 : 0;
    const producer = { ...sent.producer, epoch: this.#epoch - (this.below(8) === 0 ? 1 : 0) };
    const changes = [{}, {}, { contentCrc: 1 }, { recordCount: sent.recordCount + 1 }];
    const shifted = { producer: { ...producer, firstRecordNumber: Math.max(0, producer.firstRecordNumber - 1) } };
    const command = { ...sent, producer, ...[...changes, shifted][this.below(5)] };
    await this.#alike((partition) => partition.propose(command));
  }

  async resetTime(): Promise<void> {
    await this.#alike(async (partition) => partition.run({ type: 'reset-time', streamId: 1, callerTimeMs: 0 }));
  }

  async retain(): Promise<void> {
    const holds = [{ seq: this.#seq(), bytes: this.below(3000) }];
    await this.#alike((partition) => firstSeqHeld(partition.history, partition.view(name), holds));
    await this.#alike(async (partition) => {
      const [reader, stream] = [partition.history, partition.view(name)];
      const due = await retentionCommand(reader, stream, partition.timeMs);
      return due && [partition.run(await firstSeqCommand(reader, stream, due.firstSeq)), partition.view(name)];
    });
  }

  async seal(): Promise<void> {
    const { sealed } = this;
    if (sealed.tailSeq(name) === sealed.view(name).nextSeq) return;
    const command = await sealed.build(name, 1 + this.below(8));
    this.#pad();
    if (this.below(3) === 0) await this.retain();
    if (this.below(6) === 0) sealed.lacking.add(command.segment.id);
    const isLeft = command.segment.toSeq > sealed.view(name).firstSeq;
    expect(sealed.run(command).type).toBe(isLeft ? 'segment-sealed' : 'refused');
    this.#pad();
  }

  #seq(): number {
    const { firstSeq, nextSeq } = this.plain.view(name);
    return Math.max(0, firstSeq - 1 + this.below(nextSeq - firstSeq + 3));
  }

  async read(): Promise<void> {
    const timeMs = this.plain.timeMs - this.below(200);
    const starts = [
      { type: 'edge' },
      { type: 'seq', seq: this.#seq() },
      { type: 'since', timeMs },
      { type: 'last', count: this.below(90) },
    ];
    const request = {
      start: starts[this.below(4)],
      direction: this.below(2) === 0 ? 'forward' : 'backward',
      limit: 1 + this.below(120),
      maxBytes: 1024 + this.below(9000),
      acceptCodecs: this.below(2) === 0 ? [] : [Codec.zstd],
    };
    const context = {
      seq: this.#seq(),
      before: this.below(60),
      after: this.below(60),
      scope: this.below(2) === 0 ? 'stream' : 'producer',
    };
    // Release goes on in the middle of the reads.
    const releasing = this.sealed.release(this.below(6));
    await this.#alike((partition) => partition.pages.readPage(partition.history, name, request));
    await this.#alike((partition) => partition.pages.getContext(partition.history, name, context));
    await releasing;
    await this.#alike((partition) => seqAtTime(partition.history, partition.view(name), timeMs));
    if (context.seq < this.plain.view(name).firstSeq) return;
    await this.#alike(async (partition) => {
      const batch = await batchHolding(partition.history, partition.view(name), context.seq);
      return batch && { ...batch, producer: undefined, uncompressedBytes: undefined, isPlain: undefined };
    });
  }
}

test('a sealed stream answers as one that is not', async () => {
  let opened = 0;
  await fc.assert(
    fc.asyncProperty(fc.noShrink(fc.nat()), async (seed) => {
      const twins = new Twins(seed);
      const times = (count: number, step: () => unknown) => Array.from({ length: count }, () => step);
      const steps = [
        ...times(12, () => twins.append()),
        ...times(6, () => twins.read()),
        ...times(3, () => twins.repeat()),
        ...times(2, () => twins.seal()),
        () => twins.retain(),
        () => twins.resetTime(),
        () => twins.sealed.lacking.clear(),
        () => (twins.below(3) === 0 ? twins.sealed.install() : twins.sealed.restart()),
      ];
      for (let step = 0; step < 300; step += 1) await steps[twins.below(steps.length)]();
      expect(twins.sealed.view(name)).toEqual(twins.plain.view(name));
      opened += twins.sealed.opened.size;
    }),
    { numRuns: rounds(10, 100) },
  );
  expect(opened).toBeGreaterThan(30);
});
