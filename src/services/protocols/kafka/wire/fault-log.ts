/**
 * Logs the node's own faults, refused joins, and requests for the features that it lacks. Clients retry the first in silence, and most responses
 * have no field for a message.
 */
import { LogRate } from '../../../../lib/base/log-rate.js';
import { ErrorCode, errorMessageOf, isInternal, type ErrorScope } from './error-codes.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';

const logIntervalMs = 10_000;
const rememberedClientsMax = 1000;

export const missingFeatures = {
  transactions: 'Logboom has no transactions; remove transactional.id and use an idempotent producer',
  shareGroups: 'Logboom has no share groups; use a consumer group',
  consumerProtocol: 'group.protocol=consumer needs feature level 6; finish the upgrade, or set group.protocol=classic',
};

export type MissingFeature = keyof typeof missingFeatures;

/** JoinGroup has no field for the cause of these codes. librdkafka does not show a heartbeat's, and franz-go changes its protocol. */
const lastingRefusals: readonly ErrorCode[] = [
  ErrorCode.groupIdNotFound,
  ErrorCode.groupMaxSizeReached,
  ErrorCode.inconsistentGroupProtocol,
  ErrorCode.unsupportedAssignor,
  ErrorCode.unsupportedVersion,
];

interface Client {
  readonly clientId: string;
  readonly software: string;
  readonly host: string;
}

export class FaultLog {
  readonly #environment: Pick<Environment, 'clock' | 'logger'>;
  readonly #rate = new LogRate(logIntervalMs);
  readonly #joinRate = new LogRate(logIntervalMs);
  readonly #toldOf = new Set<string>();
  /** Clients choose their ids, so those beyond the remembered ones must not flood the log. */
  readonly #furtherClientsRate = new LogRate(logIntervalMs);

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

  noteMissing(feature: MissingFeature, client: Client): void {
    const message = `a Kafka client was refused: ${missingFeatures[feature]}; see docs/send/kafka.md#supported-requests`;
    this.warnOnce(message, client);
  }

  /** Takes any failure of a request that joins a group, and ignores those that pass by themselves. */
  noteRefusedJoin(code: ErrorCode, error: unknown, group: string, client: Client): void {
    if (!lastingRefusals.includes(code)) return;
    const { clock, logger } = this.#environment;
    const heldBack = this.#joinRate.take(clock.monotonicMs());
    if (heldBack === undefined) return;
    const fields = { group: group.slice(0, 255), peer: client.host, cause: errorMessageOf(error), heldBack };
    logger.warn('a Kafka consumer cannot join its group', fields);
  }

  /** Logs the message once for each client, which is known by its host and its id. */
  warnOnce(message: string, { clientId, software, host }: Client): void {
    const { clock, logger } = this.#environment;
    const client = { host, clientId: clientId.slice(0, 200), software: software.slice(0, 200) };
    const key = `${message} ${host} ${client.clientId}`;
    if (this.#toldOf.has(key)) return;
    if (this.#toldOf.size >= rememberedClientsMax) {
      if (this.#furtherClientsRate.take(clock.monotonicMs()) === undefined) return;
      const [oldest = ''] = this.#toldOf;
      this.#toldOf.delete(oldest);
    }
    this.#toldOf.add(key);
    logger.warn(message, client);
  }
}
