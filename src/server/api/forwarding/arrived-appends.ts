import { encodeAppendSessionError } from '../wire/responses.js';
import { becomingWaitMs, type Leaders } from '../../cluster/index.js';
import { streamNameOf } from '../wire/stream-name.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { AppendQueuePosition, SessionAppends, SessionAppendRequest } from '../common/session-appends.js';

export interface ArrivedAppendsParts {
  readonly leaders: Pick<Leaders, 'routeOf' | 'arrived'>;
  readonly clock: Clock;
  readonly partitionOf: (stream: string) => PartitionId;
  readonly publicError: (error: unknown) => LogboomError;
}

/**
 * Session appends that another node forwarded. They are executed here or rejected, but only once this node serves as
 * the leader. Until it has applied the entries that earlier leaders acknowledged, it may not know the stream, and would
 * report it as missing, which clients do not retry.
 */
export class ArrivedAppends implements SessionAppends {
  readonly #parts: ArrivedAppendsParts;
  readonly #local: SessionAppends;

  constructor(parts: ArrivedAppendsParts, local: SessionAppends) {
    this.#parts = parts;
    this.#local = local;
  }

  async answer(
    request: SessionAppendRequest,
    signal: AbortSignal,
    queuePosition: AppendQueuePosition,
  ): Promise<Buffer> {
    const { leaders, clock, partitionOf, publicError } = this.#parts;
    const stream = streamNameOf(request.append);
    const partitionId = stream === undefined ? undefined : partitionOf(stream);
    const isServed = partitionId === undefined || leaders.routeOf(partitionId)?.type === 'local';
    if (isServed) return this.#local.answer(request, signal, queuePosition);
    // The timeout counts from the append's arrival. Otherwise the waits of the appends queued before it would add up.
    const untilMs = clock.monotonicMs() + becomingWaitMs;
    try {
      await queuePosition.previous;
      await leaders.arrived(partitionId, signal, untilMs);
    } catch (error) {
      queuePosition.done();
      return encodeAppendSessionError(request.requestId, publicError(error));
    }
    return this.#local.answer(request, signal, queuePosition);
  }

  close(): void {
    this.#local.close();
  }
}
