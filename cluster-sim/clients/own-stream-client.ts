/** A client whose stream is not in the plan: the other clients, who know nothing of its rules, leave it alone. */
import type { AppendConditions } from '../../src/core/streams/index.js';
import { streamPlan } from '../faults/draw-weather.js';
import type { Plan, StreamPlan } from '../plan.js';
import { placedByName } from '../stream-places.js';
import { Client, type ClientParts } from './client.js';
import { batchOf, type Appended, type Batch, type SeenPage } from './node-calls.js';

export interface OwnStream {
  /** In the books, far behind the streams of the plan and of applications. */
  readonly index: number;
  readonly stream: StreamPlan;
}

export interface OwnStreamParts extends ClientParts, OwnStream {}

/** Mean time between two steps: seldom, so that these clients add little to a run's time. */
const intervalMs = 600;

export function ownStreams({
  seed,
  partitions,
}: Plan): Record<'probed' | 'tokens' | 'epochs' | 'timed' | 'labelled' | 'repeated', OwnStream> {
  const own = (name: string, index: number, retentionBytes = 0): OwnStream => ({
    index,
    stream: placedByName({ ...streamPlan(name, 1 + ((seed + index) % partitions)), retentionBytes }, partitions),
  });
  return {
    probed: own('probed', 100),
    tokens: own('tokens', 101),
    labelled: own('labelled', 110),
    epochs: own('epochs', 102),
    timed: own('timed', 103),
    repeated: own('repeated', 104, (seed % 2) * 800),
  };
}

export abstract class OwnStreamClient extends Client {
  protected readonly stream: StreamPlan;
  readonly #index: number;
  #streamEpoch: number | undefined;
  #issued = 0;

  constructor(parts: OwnStreamParts) {
    super(parts);
    this.stream = parts.stream;
    this.#index = parts.index;
  }

  protected abstract step(streamEpoch: number): Promise<void>;

  protected async work(): Promise<void> {
    this.#streamEpoch ??= await this.#create();
    await this.sleep(this.random.exponential(intervalMs));
    if (this.isRunning) await this.step(this.#streamEpoch);
  }

  /** With values that no other append of the run has. */
  protected newBatch(count: number): Batch {
    const values = Array.from({ length: count }, () => `${this.kind}-${this.id}-${(this.#issued += 1)}`);
    this.books.issued(values);
    return batchOf(values, false);
  }

  protected async append(batch: Batch, conditions: AppendConditions): Promise<Appended> {
    const result = await this.callLeader(this.stream, (node) => node.append(this.stream, batch, conditions));
    this.books.acknowledged(this.#index, result.streamEpoch, result.firstSeq, batch.values);
    return result;
  }

  protected read({ stream, records }: SeenPage): void {
    this.books.read(this.#index, stream.epoch, records);
  }

  protected require(holds: boolean, what: () => string): void {
    const message = (): string => `${this.name}, ${this.stream.name} (p${this.stream.partition}): ${what()}`;
    this.cluster.verdict.require(holds, 'clients-are-answered-as-documented', message);
  }

  /** Answers the stream's epoch. */
  async #create(): Promise<number> {
    const view = await this.callLeader(this.stream, (node) => node.createStream(this.stream));
    this.books.viewed(this.#index, view, undefined);
    return view.epoch;
  }
}
