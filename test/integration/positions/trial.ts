/** Takes one holder through an event on a topic of its own, and compares what it has with the model. */
import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import { shardName } from '../../../src/lib/base/shards.js';
import { eventually } from '../../support/patience.js';
import type { Topic } from './events.js';
import type { Holder, Holding, View } from './holders.js';
import { Model, type Phase } from './model.js';
import { topicNamed, type Scene } from './scene.js';

/** A `running` holder lives through the event. A `resumed` one is stopped before it, and starts again from its stored position. */
export type Mode = 'running' | 'resumed';

export type Outcome =
  /** It goes on with exactly the right records. */
  | { readonly kind: 'exact' }
  /** It does so too, and says which records it could not get. */
  | { readonly kind: 'gap' }
  /** It goes back to the cut of an epoch that began late, and so may get the `new` records twice. */
  | { readonly kind: 'repeat' }
  /** It has no means to notice, and misses the records that have taken the seqs of those that it had read. */
  | { readonly kind: 'blind' }
  /** It gets nothing more, and fails with this error. */
  | { readonly kind: 'stop'; readonly error: RegExp }
  /** It may stop with this error, and then goes on exactly when it is resumed. */
  | { readonly kind: 'restart'; readonly error: RegExp };

export class Trial implements Topic {
  readonly name: string;
  readonly model = new Model();
  readonly keepAll: boolean;
  readonly isSpared: boolean;
  firstEpoch: number | undefined;
  readonly #scene: Scene;
  readonly #holder: Holder;
  readonly #mode: Mode;
  readonly #holding: Holding;
  #isStopped = false;
  #before: readonly string[] = [];

  constructor(scene: Scene, column: string, holder: Holder, mode: Mode) {
    this.name = topicNamed(`${column} ${mode}`);
    this.keepAll = holder.keepAll ?? false;
    this.isSpared = holder.isNeededWhole === true || (holder.holdsRetention === true && mode === 'running');
    this.#scene = scene;
    this.#holder = holder;
    this.#mode = mode;
    this.#holding = holder.open({ scene, client: scene.client(), topic: this.name, model: this.model });
  }

  async begin(): Promise<void> {
    await eventually(() => this.#scene.operator.topics.create(this.name, { keepAll: this.keepAll, ifNotExists: true }));
    this.firstEpoch = (await eventually(() => this.#scene.operator.streams.get(this.name))).epoch;
    await eventually(this.#holding.start);
  }

  /** Each record is a batch, because deletions keep batches whole. */
  async write(phase: Phase): Promise<void> {
    const { write } = this.#holding;
    // A writer stays in its shard.
    if (write) this.model.shardCount = 1;
    const entries = this.model.add(phase);
    if (write) return void write(entries.map(({ text }) => text));
    for (const entry of entries) {
      const record = { value: entry.text, attributes: { 'kafka.key': entry.text } };
      const producer = { id: randomUUID(), firstRecordNumber: 0 };
      await eventually(() => this.#scene.operator.append(shardName(this.name, entry.shard), [record], { producer }));
      entry.isStored = true;
    }
  }

  /** Before the event, waits until the holder has all records and has stored its position. */
  async catchUp(): Promise<void> {
    if (this.#isStopped) return;
    const all = this.model.texts(() => true);
    const { texts, error } = await this.#untilItHas(all);
    expect({ texts, error }, this.name).toEqual({ texts: all, error: undefined });
    for (const entry of this.model.entries) entry.isStored = entry.wasHeld = true;
    this.#before = all;
  }

  async leave(): Promise<void> {
    if (this.#mode === 'running') return;
    await this.#holding.stop();
    this.#isStopped = true;
  }

  /** After the event, lets the holder go on, and checks what it does. */
  async judge(outcome: Outcome): Promise<void> {
    if (this.#isStopped) await eventually(this.#holding.start);
    await this.write('last');
    const last = this.model.texts(({ phase }) => phase === 'last');
    let view = await this.#untilItHas(last);
    if (outcome.kind === 'restart' && outcome.error.test(view.error ?? '')) {
      await this.#holding.stop();
      await eventually(this.#holding.start);
      view = await this.#untilItHas(last);
    }
    const fault = this.#faultIn(view, outcome);
    if (fault !== undefined) throw new Error(`it ${fault}. It has ${view.texts.join(' ')}`);
  }

  #faultIn({ texts, error, reportsGap = false }: View, outcome: Outcome): string | undefined {
    const { owes } = this.#holder;
    const right = this.model.texts(owes);
    if (outcome.kind === 'stop') {
      if (!outcome.error.test(error ?? ''))
        return `must stop with ${outcome.error.source}, but has ${error ?? 'no error'}`;
      const isSound = isDeepStrictEqual(texts, this.#before) || texts.every((text, at) => text === right[at]);
      return isSound ? undefined : 'took wrong records before it stopped';
    }
    if (error !== undefined) return `must go on, but has stopped with ${error}`;
    const isRepeat = (text: string, at: number): boolean => text.startsWith('new-') && texts.indexOf(text) < at;
    const got = outcome.kind === 'repeat' ? texts.filter((text, at) => !isRepeat(text, at)) : texts;
    if (outcome.kind === 'blind')
      right.splice(this.#before.length, this.model.texts(({ fate }) => fate === 'undone').length);
    if (!isDeepStrictEqual(this.model.inShards(got), right)) return `must have ${right.join(' ')}`;
    const skips = this.model.entries.some((entry) => entry.fate === 'expired' && !entry.wasHeld && !owes(entry));
    if (skips !== reportsGap) return skips ? 'has skipped expired records silently' : 'reports a gap that it has not';
    return skips === (outcome.kind === 'gap') ? undefined : 'differs from its cell in whether it has a gap';
  }

  /** Returns when the holder has these records and has stored its position, or when it has stopped. */
  #untilItHas(wanted: readonly string[]): Promise<View> {
    const { look, store } = this.#holding;
    return eventually(async () => {
      const view = await look();
      if (view.error !== undefined) return view;
      if (wanted.some((text) => !view.texts.includes(text)))
        throw new Error(`${this.name} neither stops nor goes on. It has ${view.texts.join(' ')}`);
      if (store === undefined) return view;
      await store();
      return look();
    });
  }
}
