/** An operator who creates and revokes tokens, and changes ingest rules, all the time. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { Actor, type ActorPlace } from '../clients/actor.js';
import type { AccessBook, KnownToken } from './access-book.js';

const checkEveryMs = 200;

export class AccessWorkload extends Actor {
  readonly #book: AccessBook;
  readonly #client = this.startProcess().client;
  #names = 0;

  constructor(place: ActorPlace, book: AccessBook) {
    super(place, 'access', 'operator of tokens');
    this.#book = book;
  }

  async run(): Promise<void> {
    await Promise.all([
      this.#watch(),
      this.#changeRules(),
      ...[300, 1000, 3000, 3000].map((lifeMs) => this.#cycle(lifeMs)),
    ]);
    await this.#client.close();
  }

  async #watch(): Promise<void> {
    while (this.isRunning()) {
      this.#book.check();
      await this.sleep(checkEveryMs);
    }
  }

  async #changeRules(): Promise<void> {
    const { ingestRules } = this.#client;
    for (let round = 1; this.isRunning(); round += 1) {
      await this.attempt(async () => {
        // An apply whose answer was lost may still take effect, so the new version is at least the next one.
        const [old] = await ingestRules.list();
        const { pendingNodes } = await ingestRules.apply([
          { name: 'noise', topics: ['web'], drop: [{ where: { round: `${round}` } }] },
        ]);
        this.#book.appliedRules((old?.version ?? 0) + 1, pendingNodes);
        await this.sleep(this.random.exponential(2000));
      });
    }
  }

  async #cycle(lifeMs: number): Promise<void> {
    while (this.isRunning()) {
      const name = `token-${(this.#names += 1)}`;
      await this.attempt(async () => {
        const token = this.#book.created(name, await this.#client.access.createToken(name, { cluster: ['read'] }));
        await this.sleep(this.random.exponential(lifeMs));
        while (token.revoked === undefined && this.isRunning()) await this.attempt(() => this.#revoke(token));
      });
    }
  }

  async #revoke(token: KnownToken): Promise<void> {
    const isRepeat = token.isRevoking;
    token.isRevoking = true;
    const change = await this.#client.access.revokeToken(token.name).catch((error: unknown) => {
      if (isRepeat && isLogboomError(error, 'ACCESS_NOT_FOUND')) return undefined;
      throw error;
    });
    this.#book.revoked(token, change);
  }
}
