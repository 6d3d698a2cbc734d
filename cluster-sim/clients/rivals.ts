/** Writers that take a stream from each other. The one that was replaced does not know it, and goes on until it is refused. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { FenceBook } from '../checkers/fence-book.js';
import { OwnStreamClient, type OwnStreamParts } from './own-stream-client.js';

export interface RivalParts extends OwnStreamParts {
  /** Shared by the rivals of one stream. */
  readonly book: FenceBook;
}

/** The odds that one who was refused takes the stream back, rather than try once more as it is. */
const takeOverOdds = 0.4;

const generationOf = (token: string): number => (token === '' ? 0 : Number.parseInt(token, 10));

/** Replaces the stream's fencing token by its own, `GENERATION-CLIENT`, and appends with it. Generation 0 is no token. */
export class TokenHolder extends OwnStreamClient {
  readonly #book: FenceBook;
  #token = '';
  #takesOver = false;

  constructor(parts: RivalParts) {
    super(parts);
    this.#book = parts.book;
  }

  protected async step(): Promise<void> {
    if (this.#takesOver || this.random.chance(0.05)) return this.#takeOver();
    const generation = generationOf(this.#token);
    const inForce = this.#book.inForce;
    try {
      const { firstSeq } = await this.append(this.newBatch(1), { fencingToken: this.#token || undefined });
      this.#book.stored(generation, firstSeq, inForce);
    } catch (error) {
      if (!isLogboomError(error, 'FENCING_TOKEN_MISMATCH')) throw error;
      this.#book.fenced(generation);
      this.cluster.count('appends refused for their fencing token');
      this.#takesOver = this.random.chance(takeOverOdds);
    }
  }

  async #takeOver(): Promise<void> {
    const { stream } = this;
    const { fencingToken: expected = '' } = (await this.callLeader(stream, (node) => node.getStream(stream))) ?? {};
    const generation = generationOf(expected) + 1;
    const token = `${generation}-${this.id}`;
    // Time for the rival to come first.
    await this.pause(1000);
    const inForce = this.#book.inForce;
    this.#book.claimed(generation);
    try {
      await this.callLeader(stream, (node) => node.replaceFencingToken(stream, expected, token));
    } catch (error) {
      if (!isLogboomError(error, 'FENCING_TOKEN_MISMATCH')) throw error;
      this.cluster.count('races for a fencing token lost');
      return;
    }
    this.require(generation > inForce, () => `token "${expected}" is replaced, after generation ${inForce} was set`);
    this.#book.established(generation);
    this.#token = token;
    this.#takesOver = false;
  }
}

/**
 * One of several processes with the same producer id. It asks for the next record number before each append, so that only its
 * epoch stands between a fenced one and the stream.
 */
export class ProducerInstance extends OwnStreamClient {
  readonly #book: FenceBook;
  #epoch = 0;
  #takesOver = false;

  constructor(parts: RivalParts) {
    super(parts);
    this.#book = parts.book;
  }

  protected async step(): Promise<void> {
    const { stream } = this;
    const known = await this.callLeader(stream, (node) => node.getProducer(stream, 'shared'));
    if (this.#takesOver || this.random.chance(0.05)) this.#epoch = known.epoch + 1;
    this.#takesOver = false;
    const producer = { id: 'shared', epoch: this.#epoch, firstRecordNumber: known.nextRecordNumber };
    const inForce = this.#book.inForce;
    this.#book.claimed(producer.epoch);
    try {
      const { firstSeq } = await this.append(this.newBatch(this.random.integer(1, 2)), { producer });
      this.#book.stored(producer.epoch, firstSeq, inForce);
      // Nobody else writes to this stream.
      const number = producer.firstRecordNumber;
      this.require(firstSeq === number, () => `record number ${number} is stored at seq ${firstSeq}`);
    } catch (error) {
      // The rival has used that number meanwhile.
      if (isLogboomError(error, 'PRODUCER_CONFLICT') || isLogboomError(error, 'PRODUCER_OVERLAP')) return;
      if (!isLogboomError(error, 'PRODUCER_FENCED')) throw error;
      this.#book.fenced(producer.epoch);
      this.cluster.count('appends of fenced producers refused');
      this.#takesOver = this.random.chance(takeOverOdds);
    }
  }
}
