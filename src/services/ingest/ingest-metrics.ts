/** The metrics and log messages about senders, by protocol. */
import { isLogboomError } from '../../lib/base/errors.js';
import { latencyBoundsSeconds, type Counter, type Histogram, type MetricLabels } from '../../lib/base/ports/metrics.js';
import { LogRate } from '../../lib/base/log-rate.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Remarks } from './record-writer.js';

const logIntervalMs = 10_000;

type ReportingEnvironment = Pick<Environment, 'clock' | 'logger' | 'metrics'>;

export interface StoredRequest {
  readonly protocol: string;
  readonly topic: string;
  readonly bodyBytes: number;
  readonly seconds: number;
}

export class IngestMetrics {
  readonly #environment: ReportingEnvironment;
  readonly #accepted: Counter;
  readonly #rejected: Counter;
  readonly #marked: Counter;
  readonly #refused: Counter;
  readonly #bytes: Counter;
  readonly #seconds: Histogram;
  /** The label object of each protocol is cached, because a series is found fastest by an object that was used before. */
  readonly #labels = new Map<string, MetricLabels>();
  readonly #logRates = new Map<string, LogRate>();

  constructor(environment: ReportingEnvironment) {
    this.#environment = environment;
    const { metrics } = environment;
    this.#accepted = metrics.counter('logboom_ingest_records_total', 'Records that were accepted, by protocol.');
    this.#rejected = metrics.counter(
      'logboom_ingest_rejected_records_total',
      'Records rejected individually while the rest of their request was stored, by protocol and reason.',
    );
    this.#marked = metrics.counter(
      'logboom_ingest_marked_records_total',
      'Records that were stored with a mark, by protocol and kind (syntax, time, size or route).',
    );
    this.#refused = metrics.counter(
      'logboom_ingest_refused_requests_total',
      'Requests and connections that were rejected entirely, by protocol and reason.',
    );
    this.#bytes = metrics.counter(
      'logboom_ingest_bytes_total',
      'Bytes of the requests that were stored, as they were sent, by protocol.',
    );
    this.#seconds = metrics.histogram(
      'logboom_ingest_duration_seconds',
      'Time from the last byte of a request until its records are durable on a quorum, by protocol.',
      latencyBoundsSeconds,
    );
  }

  stored({ protocol, topic, bodyBytes, seconds }: StoredRequest, accepted: number, remarks?: Remarks): void {
    let labels = this.#labels.get(protocol);
    if (labels === undefined) this.#labels.set(protocol, (labels = { protocol }));
    this.#accepted.add(accepted, labels);
    this.#bytes.add(bodyBytes, labels);
    this.#seconds.observe(seconds, labels);
    if (remarks === undefined) return;
    for (const [reason, records] of remarks.rejectedByReason) {
      const first = remarks.problems.find((problem) => problem.reason === reason)?.message;
      this.rejected(protocol, reason, records, { topic, first });
    }
    for (const [kind, records] of remarks.markedByKind) {
      const first = remarks.marks.find((mark) => mark.kind === kind)?.message;
      this.#marked.add(records, { protocol, kind });
      this.#warn('records were stored with a mark', protocol, kind, { records, topic, first });
    }
  }

  rejected(protocol: string, reason: string, records: number, details: Record<string, unknown> = {}): void {
    this.#rejected.add(records, { protocol, reason });
    this.#warn('records were rejected', protocol, reason, { records, ...details });
  }

  refused(protocol: string, error: unknown): void {
    const reason = isLogboomError(error) ? error.reason : 'INTERNAL';
    this.#refused.add(1, { protocol, reason });
    const details = isLogboomError(error) ? { cause: error.message } : { error };
    if (reason !== 'CANCELLED') this.#warn('a sender was refused', protocol, reason, details);
  }

  /** Many senders do not show the errors that they receive, so an operator learns of them from the node's log. */
  #warn(message: string, protocol: string, reason: string, details: Record<string, unknown>): void {
    const { clock, logger } = this.#environment;
    const key = `${message} ${protocol} ${reason}`;
    const rate = this.#logRates.get(key) ?? new LogRate(logIntervalMs);
    this.#logRates.set(key, rate);
    const heldBack = rate.take(clock.monotonicMs());
    if (heldBack !== undefined) logger.warn(message, { protocol, reason, ...details, heldBack });
  }
}
