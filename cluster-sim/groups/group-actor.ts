/** What the processes around a consumer group have in common. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { Actor, type ActorPlace } from '../clients/actor.js';
import type { ClientProcess } from '../clients/client-machine.js';
import type { GroupPlan } from '../plan.js';
import type { GroupBooks } from './group-books.js';

export interface ActorParts extends ActorPlace {
  readonly books: GroupBooks;
  readonly plan: GroupPlan;
}

export abstract class GroupActor extends Actor {
  protected readonly books: GroupBooks;
  protected readonly plan: GroupPlan;

  constructor(parts: ActorParts, kind: string) {
    super(parts, 'group', kind, parts.books.watch);
    this.books = parts.books;
    this.plan = parts.plan;
  }

  /** Reads a page for a member that keeps its positions itself. */
  protected async readOn(
    { client }: ClientProcess,
    lease: { shard: number; stream: string; nextSeq: number },
  ): Promise<void> {
    const { shard, stream, nextSeq: fromSeq } = lease;
    try {
      const page = await client.readPage(stream, { fromSeq, limit: this.random.integer(1, 20) });
      // It works on several leases of one shard by turns.
      this.books.resumes(this.name, shard, fromSeq);
      for (const { seq, value } of page) this.books.delivered(this.name, { shard, seq, value });
      lease.nextSeq += page.recordCount;
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
      lease.nextSeq = Number(error.facts['first_seq']);
      this.books.resumes(this.name, shard, fromSeq);
      this.books.lost(this.name, shard, fromSeq, lease.nextSeq);
    }
  }
}
