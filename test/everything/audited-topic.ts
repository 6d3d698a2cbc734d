/** A topic whose ledger is kept up: a tail reads each record as it comes, and a poll notes what retention takes. */
import { onTestFinished } from 'vitest';
import { isLogboomError, type LogboomClient, type LogRecord, type ReadOptions } from '../../src/client/index.js';
import { until } from '../integration/support/placement.js';
import { Ledger, type Promises, type Range } from './ledger.js';
import type { Run, Workload } from './run.js';
import { nodeIds, type Site } from './site.js';

export interface TopicDesign extends Promises {
  readonly name: string;
  /** The default is the plan's. */
  readonly localAgeMs?: number;
  /** The default is a second. */
  readonly lookEveryMs?: number;
  /** Is called once for each stored record, in the order of its shard. */
  readonly keyOf: (record: LogRecord) => string;
}

export class AuditedTopic implements Workload {
  readonly name: string;
  readonly ledger: Ledger;
  readonly retentionMs: number;
  readonly #run: Run;
  readonly #site: Site;
  readonly #streams: readonly string[];
  readonly #lookEveryMs: number;
  readonly #finished = new AbortController();
  #hasLeftTheDisks = false;

  private constructor(run: Run, site: Site, design: TopicDesign, streams: readonly string[]) {
    this.name = design.name;
    this.ledger = new Ledger(design, (fault, detail) => run.found(`${design.name}: ${fault}`, detail));
    this.retentionMs = design.retentionMs;
    this.#run = run;
    this.#site = site;
    this.#streams = streams;
    this.#lookEveryMs = design.lookEveryMs ?? 1000;
  }

  static async create(run: Run, site: Site, design: TopicDesign): Promise<AuditedTopic> {
    const { localAgeMs = run.plan.localAgeMs } = design;
    const options = { shards: design.shards, retentionAgeMs: design.retentionMs, localAgeMs };
    // A new cluster refuses it until it has raised its feature level.
    const { shards } = await until(`the topic ${design.name}`, () =>
      site.owner.topics.create(design.name, { ...options, ifNotExists: true }),
    );
    const topic = new AuditedTopic(
      run,
      site,
      design,
      shards.map(({ name }) => name),
    );
    const reader = site.cluster.client(site.as('reader'));
    const finished = topic.#finished;
    onTestFinished(() => finished.abort());
    for (const [shard, { name }] of shards.entries()) {
      const follow = async (): Promise<void> => {
        for await (const record of reader.tail(name, { fromSeq: 0, signal: finished.signal }))
          topic.ledger.stored(design.keyOf(record), { shard, seq: record.seq, text: record.text }, record.appendTimeMs);
      };
      follow().catch((error: unknown) => {
        if (finished.signal.aborted) return;
        run.found(`${name}: the tail has failed`, String(error));
        run.end();
      });
    }
    return topic;
  }

  work(): Promise<void> {
    return this.#run.repeat(`looks at ${this.name}`, this.#lookEveryMs, () => this.#noteBeginnings().then(() => true));
  }

  /** Resolves when the ledger has all that is stored now. */
  async caughtUp(): Promise<void> {
    const { shards } = await this.#run.persist(`looks at ${this.name}`, () => this.#site.owner.topics.get(this.name));
    const isThere = (): boolean => this.ledger.retained.every(({ shard, to }) => to >= shards[shard]!.nextSeq);
    await until(`the tail of ${this.name}`, async () => isThere() || undefined);
  }

  /** Whether retention may have taken by now what was appended then. */
  mayHaveExpired(timeMs: number): boolean {
    return this.retentionMs > 0 && timeMs + this.retentionMs <= Date.now();
  }

  /** Holds a range against the ledger. */
  async reread(reader: string, client: LogboomClient, range: Range, options: ReadOptions = {}): Promise<void> {
    const { shard, from, to } = range;
    if (from === to) return;
    const reading = this.ledger.reading(reader, [range], { beganMs: Date.now() });
    for await (const { seq, text, erased } of client.read(this.#streams[shard]!, {
      ...options,
      fromSeq: from,
      limit: to - from,
    }))
      reading.take({ shard, seq, text, erased });
    reading.end();
  }

  /** Every node has all that retention has left, and retention has left nothing that is due. */
  async check(): Promise<string> {
    const { ledger, name } = this;
    this.#finished.abort();
    ledger.close();
    if (this.retentionMs > 0) await this.#stopRetention();
    for (const node of nodeIds) {
      const client = this.#site.cluster.node(node).client(this.#site.as('reader'));
      for (const [shard, stream] of this.#streams.entries()) {
        const { appliedLsn: minLsn } = await this.#run.persist('last reads', () =>
          client.readPage(stream, { last: 1 }),
        );
        await this.#run.persist('last reads', async () => {
          await this.#noteBeginnings();
          await this.reread(`node ${node}`, client, ledger.retained[shard]!, { minLsn }).catch(
            async (error: unknown) => {
              // One round of retention may have been under way.
              if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
              await this.#noteBeginnings();
              await this.reread(`node ${node}`, client, ledger.retained[shard]!, { minLsn });
            },
          );
        });
      }
    }
    if (!this.#hasLeftTheDisks) this.#run.found('not exercised', `the local age of ${name}`);
    return Object.entries(ledger.account)
      .map(([what, count]) => `${count} ${what}`)
      .join(', ');
  }

  /** Waits until it has taken what is due, and then turns it off, so that the topic holds still for the last reads. */
  async #stopRetention(): Promise<void> {
    // In the repository it takes a segment when the last record of that has expired.
    const dueMs = Date.now() - 1.25 * this.retentionMs;
    await until(`retention in ${this.name}`, async () => {
      await this.#noteBeginnings();
      const isDone = ({ shard, from }: Range): boolean => from >= this.ledger.appendedBetween(shard, 0, dueMs).to;
      return this.ledger.retained.every(isDone) || undefined;
    });
    await this.#run.persist('last reads', () => this.#site.owner.topics.update(this.name, { retentionAgeMs: 0 }));
  }

  async #noteBeginnings(): Promise<void> {
    const { shards } = await this.#site.owner.topics.get(this.name);
    for (const [shard, { firstSeq }] of shards.entries()) this.ledger.begins(shard, firstSeq, Date.now());
    this.#hasLeftTheDisks ||= shards.some(({ remoteBytes = 0 }) => remoteBytes > 0);
  }
}
