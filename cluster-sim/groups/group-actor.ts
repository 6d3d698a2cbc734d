/** What the processes around a consumer group have in common. */
import { Actor, type ActorPlace } from '../clients/actor.js';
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
}
