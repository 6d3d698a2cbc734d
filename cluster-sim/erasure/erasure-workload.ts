/** Writers that leak secrets, readers, searchers, and an operator who erases records and deletes topics. */
import type { ServiceError } from '@grpc/grpc-js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { AppendBatchResult, RecordFields } from '../../src/client/index.js';
import type { Connection } from '../../src/client/routing/connection.js';
import { methods } from '../../src/lib/proto/methods.js';
import type { ActorPlace } from '../clients/actor.js';
import type { ReadRecord } from '../clients/records.js';
import { clientAddressOf } from '../network/addresses.js';
import type { ErasurePlan } from '../plan.js';
import { ErasureActor } from './erasure-actor.js';
import type { ErasureBook, KnownRecord } from './erasure-book.js';
import { queryOf } from './positions.js';
import { secretOf } from './secrets.js';

type Content = Pick<KnownRecord, 'id' | 'value' | 'labels' | 'attributes'> & RecordFields;

interface SentBatch {
  readonly send: () => Promise<AppendBatchResult>;
  readonly answer: AppendBatchResult;
  readonly records: readonly KnownRecord[];
}

const [kept, expiring] = ['leaky', 'expiring'];
const deadlineMs = 10_000;

export class ErasureWorkload extends ErasureActor {
  readonly #plan: ErasurePlan;
  readonly #streams = [kept, shardName(kept, 1), expiring];
  /** Retention leaves these whole. */
  readonly #searched = [kept, shardName(kept, 1)];
  #connection: Connection | undefined;
  readonly #batches: SentBatch[] = [];
  #records = 0;

  constructor(place: ActorPlace, plan: ErasurePlan, book: ErasureBook) {
    super(place, 'operator of erasures', book);
    this.#plan = plan;
  }

  async run(): Promise<void> {
    const { retentionBytes, localBytes, searchEveryMs } = this.#plan;
    const limits = { ifNotExists: true, ...(localBytes > 0 && { localBytes }) };
    await this.#insist(() => this.client.topics.create(kept, { ...limits, shards: 2 }));
    await this.#insist(() => this.client.topics.create(expiring, { ...limits, retentionBytes }));
    await Promise.all([
      ...this.#streams.map((stream) => this.#write(stream, Infinity)),
      this.#every(this.#plan.eraseEveryMs, () => this.#erase()),
      this.#every(3 * this.#plan.eraseEveryMs, () => this.#deleteTopic()),
      this.#every(300, () => this.#read(this.#recordToRead())),
      this.#eraseInMerges(),
      searchEveryMs !== undefined && this.#every(searchEveryMs, () => this.#search(this.random.pick(this.#searched))),
      this.#every(4000, () => this.#repeat()),
      this.#every(200, async () => this.book.openErasures.length > 0 && this.list()),
    ]);
    this.#connection?.close();
    await this.client.close();
  }

  async #write(stream: string, batches: number): Promise<void> {
    const { random } = this;
    for (let [batch, firstRecordNumber] = [0, 0]; batch < batches && this.isRunning(); batch += 1) {
      const contents = Array.from({ length: random.integer(1, 4) }, () => this.#content());
      const options = {
        producer: { id: 'leaker', firstRecordNumber },
        codec: random.pick(['zstd', 'none'] as const),
      };
      const send = (): Promise<AppendBatchResult> => this.client.append(stream, contents, options);
      await this.#insist(async () => {
        const answer = await send().catch((error: unknown) => {
          // An earlier attempt was stored, and has expired already.
          if (stream !== expiring || !isLogboomError(error, 'PRODUCER_OVERLAP')) throw error;
        });
        if (answer === undefined) return;
        const { firstSeq, streamEpoch: epoch } = answer;
        const records = contents.map((content, at) => ({ ...content, stream, epoch, seq: firstSeq + at }));
        for (const record of records) this.book.acknowledged(record);
        if (batches === Infinity) this.#batches.push({ send, answer, records });
      });
      firstRecordNumber += contents.length;
      await this.sleep(random.exponential(this.#plan.appendEveryMs));
    }
  }

  /** Some are large enough for a blob file, and some share their labels with others. */
  #content(): Content {
    const { random } = this;
    const id = (this.#records += 1);
    const secret = secretOf(id);
    return {
      id,
      value: `${secret}${'padding '.repeat(random.pick([0, 0, 2, 30]))}`,
      labels: random.pick<Content['labels']>([{}, {}, { host: 'shared' }, { token: secret }]),
      attributes: random.chance(0.3) ? { password: secret } : {},
    };
  }

  async #erase(): Promise<void> {
    const { random, book, client } = this;
    const streams = random.shuffled(this.#streams).slice(0, random.integer(1, 3));
    const erased = streams.flatMap((stream) => {
      const records = book.recordsOf(stream);
      const share = random.pick([0.03, 0.15]);
      return records.filter((_, at) => random.chance(at >= records.length - 3 ? 0.5 : share));
    });
    // An erasure removes expired records only from a partition in which it has a match.
    const isInExpiring = erased.some(({ stream }) => stream === expiring);
    const firstSeq = isInExpiring ? (await client.streams.get(expiring)).firstSeq : 0;
    const expired = book.recordsOf(expiring).filter(({ seq }) => seq < firstSeq);
    for (const record of erased) record.isAsked = true;
    const { id } = await client.erasures.erase(queryOf(streams, erased, book), { deadlineMs });
    book.returned(id, erased, expired);
    this.cluster.count('expired records in erasures', expired.length);
    // This is when a follower is most likely to lack the erasure.
    if (this.#plan.searchEveryMs !== undefined) await this.#search(random.pick(this.#searched));
    for (const record of random.shuffled(erased).slice(0, 3)) await this.#read(record);
  }

  /** Chance alone seldom erases a record while its segment is merged. */
  async #eraseInMerges(): Promise<void> {
    const { book, client, cluster } = this;
    if (cluster.plan.profile !== 'merging' || cluster.segments === undefined) return;
    const merging: KnownRecord[] = [];
    cluster.segments.onMergeOf = (stream, seq) => {
      const record = book.streams.get(stream)?.get(seq);
      if (record !== undefined && this.#streams.includes(stream) && this.random.chance(0.4)) merging.push(record);
    };
    await this.#every(30, async () => {
      const record = merging.splice(0).at(-1);
      if (record === undefined) return;
      record.isAsked = true;
      const { id } = await client.erasures.erase(queryOf([record.stream], [record], book), { deadlineMs });
      book.returned(id, [record], []);
    });
  }

  async #deleteTopic(): Promise<void> {
    const { client, book } = this;
    const topic = `passing-${this.#records}`;
    await client.topics.create(topic, { ifNotExists: true });
    await this.#write(topic, this.random.integer(1, 8));
    await client.topics.delete(topic);
    const { id } = await client.erasures.purge([topic], { deadlineMs });
    book.returned(id, [], book.recordsOf(topic));
    this.cluster.count('deleted topics purged');
  }

  #recordToRead(): KnownRecord | undefined {
    const records = this.book.recordsOf(this.random.pick(this.#streams));
    return records.length === 0 ? undefined : this.random.pick(records);
  }

  async #read(record: KnownRecord | undefined): Promise<void> {
    if (record === undefined) return;
    const { random, client } = this;
    const { stream, seq } = record;
    const limit = random.integer(1, 20);
    await this.judge(stream, async () =>
      random.chance(0.3)
        ? (await client.context(stream, seq, { before: limit, after: 2, sameProducer: random.chance(0.5) })).records
        : client.readPage(stream, { fromSeq: seq, limit, reverse: random.chance(0.3) }),
    );
  }

  /** Fixes the range of a shard's records as a query does, and asks a random node to search that range. */
  async #search(stream: string): Promise<void> {
    const { random, cluster } = this;
    const connection = (this.#connection ??= this.connect(this.startProcess()));
    const beganAtMs = cluster.world.nowMs;
    const pinned = await connection.unary(methods.GetStream, { name: stream }, { idempotent: true });
    const { epoch, nextSeq = 0, erasedLsn } = pinned.stream ?? {};
    const range = { fromSeq: Math.max(0, nextSeq - random.integer(10, 100)), toSeq: nextSeq };
    const { request, response } = methods.SearchShard;
    const asked = request.encode({
      stream,
      epoch,
      erasedLsn,
      ...range,
      query: '{}',
      hits: { limit: 1000, maxBytes: 2 ** 20 },
    });
    const address = clientAddressOf(random.pick(cluster.nodes).id);
    const call = connection.serverStream(methods.SearchShard, asked, { address, partition: undefined }, deadlineMs);
    const hits: ReadRecord[] = [];
    let hasGaps = false;
    try {
      for await (const bytes of call) {
        const message = response.decode(bytes as Buffer);
        hits.push(...message.hits.map(({ seq, hit }) => ({ seq, value: String(hit) })));
        hasGaps ||= message.gaps.length > 0;
      }
    } catch (failure) {
      const error = connection.errorOfStream(call, failure as ServiceError, address);
      if (isLogboomError(error, 'PARTITION_NOT_FOUND')) return;
      throw error;
    }
    if (!hasGaps) this.book.searched(stream, range, hits, beganAtMs);
  }

  /** Retention makes a stream forget its batches, so those of `expiring` are not sent again. */
  async #repeat(): Promise<void> {
    const erased = this.#batches.filter(
      ({ records }) => records[0]?.stream !== expiring && records.some(({ hiddenAtMs }) => hiddenAtMs !== undefined),
    );
    if (erased.length === 0) return;
    const { send, answer, records } = this.random.pick(erased);
    for (const record of records) record.isRepeated = true;
    const [first, again] = [{ ...answer, repeated: true }, await send()].map((each) => JSON.stringify(each));
    const what = (): string => `a repeat in ${records[0]?.stream} is answered ${again}, and not ${first}`;
    this.cluster.verdict.require(again === first, 'erasure-changes-no-other-record', what);
    this.cluster.count('repeats of erased batches');
  }

  async #every(meanMs: number, work: () => Promise<unknown>): Promise<void> {
    while (this.isRunning()) {
      await this.sleep(this.random.exponential(meanMs));
      if (this.isRunning()) await this.attempt(work);
    }
  }

  async #insist(work: () => Promise<unknown>): Promise<void> {
    while (!(await this.attempt(work)));
  }
}
