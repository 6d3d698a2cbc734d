/** What the users of the profile `erasure` have in common: they read records, and ask how the erasures stand. */
import { isLogboomError, type Reason } from '../../src/lib/base/errors.js';
import type { Erasure, LogboomClient, LogRecord } from '../../src/client/index.js';
import { Actor, type ActorPlace } from '../clients/actor.js';
import { pairsText } from '../clients/records.js';
import type { ErasureBook } from './erasure-book.js';

const expected: readonly Reason[] = ['ERASURE_INTERRUPTED', 'RECORD_TRIMMED', 'STREAM_NOT_FOUND'];

export abstract class ErasureActor extends Actor {
  protected readonly book: ErasureBook;
  protected readonly client: LogboomClient;

  constructor(place: ActorPlace, kind: string, book: ErasureBook) {
    super(place, 'erasure', kind);
    this.book = book;
    this.client = this.startProcess().client;
  }

  protected async judge(stream: string, read: () => Promise<Iterable<LogRecord>>): Promise<void> {
    const beganAtMs = this.cluster.world.nowMs;
    const records = Array.from(await read(), ({ seq, text, attributes }) => ({
      seq,
      value: text,
      attributes: pairsText(attributes.map(({ key, value }) => [key, value])),
    }));
    this.book.read(stream, records, beganAtMs);
  }

  protected async list(): Promise<readonly Erasure[]> {
    const erasures = await this.client.erasures.list();
    this.book.done(erasures.filter(({ state }) => state === 'done').map(({ id }) => id));
    return erasures;
  }

  protected override isExpected(error: unknown): boolean {
    const { plan, segments } = this.cluster;
    // The only copy of a segment may be harmed for a while.
    const mayBeLost = plan.tiering !== undefined || (segments?.damaged.length ?? 0) > 0;
    if (mayBeLost && isLogboomError(error, 'DATA_CORRUPT')) return true;
    return (isLogboomError(error) && expected.includes(error.reason)) || super.isExpected(error);
  }
}
