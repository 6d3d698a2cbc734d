/** An operator who creates and revokes tokens all the time. */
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
    await Promise.all([this.#watch(), ...[300, 1000, 3000, 3000].map((lifeMs) => this.#cycle(lifeMs))]);
    await this.#client.close();
  }

  async #watch(): Promise<void> {
    while (this.isRunning()) {
      this.#book.check();
      await this.sleep(checkEveryMs);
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
