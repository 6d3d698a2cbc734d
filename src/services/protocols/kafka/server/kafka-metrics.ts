/** The metrics of Kafka clients. Connections that are closed for a fault are counted with those of other senders. */
import { latencyBoundsSeconds } from '../../../../lib/base/ports/metrics.js';
import type { Counter, Gauge, Histogram, Metrics } from '../../../../lib/base/ports/metrics.js';

export interface ServedRequest {
  readonly api: string;
  readonly seconds: number;
  readonly requestBytes: number;
  readonly responseBytes: number;
  readonly response: unknown;
}

export class KafkaMetrics {
  readonly #connections: Gauge;
  readonly #seconds: Histogram;
  readonly #requestBytes: Counter;
  readonly #responseBytes: Counter;
  readonly #errors: Counter;
  #open = 0;

  constructor(metrics: Metrics) {
    this.#connections = metrics.gauge('logboom_kafka_connections', 'Open connections of Kafka clients.');
    this.#seconds = metrics.histogram(
      'logboom_kafka_request_duration_seconds',
      'Time from the last byte of a Kafka request until its response is ready, by API. It includes long polls.',
      latencyBoundsSeconds,
    );
    this.#requestBytes = metrics.counter('logboom_kafka_request_bytes_total', 'Bytes of Kafka requests, by API.');
    this.#responseBytes = metrics.counter('logboom_kafka_response_bytes_total', 'Bytes of Kafka responses, by API.');
    this.#errors = metrics.counter(
      'logboom_kafka_errors_total',
      "Errors in Kafka responses, by API and Kafka's error code. Each topic or partition counts.",
    );
  }

  countConnection(change: 1 | -1): void {
    this.#open += change;
    this.#connections.set(this.#open);
  }

  served({ api, seconds, requestBytes, responseBytes, response }: ServedRequest): void {
    const labels = { api };
    this.#seconds.observe(seconds, labels);
    this.#requestBytes.add(requestBytes, labels);
    this.#responseBytes.add(responseBytes, labels);
    for (const [code, count] of countErrors(response, new Map())) this.#errors.add(count, { api, code: String(code) });
  }
}

function countErrors(message: unknown, counts: Map<number, number>): Map<number, number> {
  if (typeof message !== 'object' || message === null || message instanceof Uint8Array) return counts;
  const { errorCode = 0 } = message as { errorCode?: number };
  if (errorCode !== 0) counts.set(errorCode, (counts.get(errorCode) ?? 0) + 1);
  for (const value of Object.values(message)) countErrors(value, counts);
  return counts;
}
