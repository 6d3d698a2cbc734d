/** Logs the node's own faults. Clients retry them in silence, and most responses have no field for a message. */
import { LogRate } from '../../../../lib/base/log-rate.js';
import { isInternal, type ErrorScope } from './error-codes.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';

const logIntervalMs = 10_000;

export class FaultLog {
  readonly #environment: Pick<Environment, 'clock' | 'logger'>;
  readonly #rate = new LogRate(logIntervalMs);

  constructor(environment: Pick<Environment, 'clock' | 'logger'>) {
    this.#environment = environment;
  }

  /** Takes any error that becomes a code of a response, and ignores those that are not internal. */
  note(error: unknown, scope: ErrorScope): void {
    if (!isInternal(error, scope)) return;
    const { clock, logger } = this.#environment;
    const heldBack = this.#rate.take(clock.monotonicMs());
    if (heldBack !== undefined) logger.error('a Kafka request failed with an unexpected error', { error, heldBack });
  }
}
