/** The parameters and headers of a request, in Loki's formats and with its defaults. Unknown parameters are ignored, as Loki does. */
import type { TimeRange } from '../../../query/common/records.js';
import { asField, durationMsOf, nanosOfDate, nanosOfMs } from '../../http/search/time-range.js';
import type { Exchange } from '../../http/server/exchange.js';
import { badParameter, UrlParameters } from '../../http/server/query.js';

export const hourMs = 3_600_000;
const secondNanos = 1_000_000_000n;
const uint32Max = 0xffff_ffff;

export function rangeFields({ startNanos, endNanos }: TimeRange): { startUnixNanos: string; endUnixNanos: string } {
  return { startUnixNanos: asField(startNanos), endUnixNanos: asField(endNanos) };
}

/** Returns an empty list if the request names no tenant. */
export function tenantTopics(exchange: Exchange): string[] {
  const named = exchange.header('x-logboom-topic') ?? exchange.header('x-scope-orgid');
  return [...new Set(named?.split('|').map((name) => name.trim()))];
}

/** Every method throws LogboomError INVALID_ARGUMENT. */
export class LokiRequest {
  readonly exchange: Exchange;
  readonly parameters: UrlParameters<string>;
  readonly nowNanos: bigint;

  constructor(exchange: Exchange, parameters: URLSearchParams, nowMs: number) {
    this.exchange = exchange;
    // An empty parameter is the same as none.
    this.parameters = new UrlParameters(new URLSearchParams([...parameters].filter(([, value]) => value !== '')));
    // The end is exclusive, and records of this millisecond may be there already.
    this.nowNanos = nanosOfMs(Math.floor(nowMs) + 1);
  }

  /**
   * The topics of the tenants, as fields of a request. Without a tenant, the request covers all topics that the caller
   * may read.
   */
  get tenants(): { readonly topics: string[]; readonly allowMissingTopics: true } {
    return { topics: tenantTopics(this.exchange), allowMissingTopics: true };
  }

  /** Whether labels, structured metadata and parsed labels are to be told apart. */
  get isCategorized(): boolean {
    const flags = this.exchange.header('x-loki-response-encoding-flags') ?? '';
    return flags.split(',').some((flag) => flag.trim() === 'categorize-labels');
  }

  query(): string {
    const query = this.parameters.text('query');
    if (query === undefined) throw badParameter('query', 'is needed');
    return query;
  }

  limit(name: string, byDefault: number): number {
    const limit = this.parameters.count(name, uint32Max) ?? byDefault;
    if (limit === 0) throw badParameter(name, 'must be 1 or more');
    return limit;
  }

  direction(): 0 | 1 {
    const direction = this.parameters.text('direction')?.toLowerCase() ?? 'backward';
    if (direction !== 'forward' && direction !== 'backward')
      throw badParameter('direction', 'must be forward or backward');
    return direction === 'forward' ? 0 : 1;
  }

  time(name: string): bigint | undefined {
    const text = this.parameters.text(name);
    if (text === undefined) return undefined;
    const [, sign, whole, fraction] = /^(-?)(\d{1,30})(?:\.(\d*))?$/.exec(text) ?? [];
    if (whole === undefined) {
      const nanos = nanosOfDate(text);
      if (nanos !== undefined) return nanos;
      throw badParameter(name, 'must be seconds or nanoseconds since 1970, or a time such as 2026-01-31T12:00:00Z');
    }
    const isSeconds = fraction !== undefined || whole.length <= 10;
    return BigInt(sign + whole + (isSeconds ? (fraction ?? '').padEnd(9, '0').slice(0, 9) : ''));
  }

  /** @param lengthMs the length of the range if the request has neither `start` nor `since` */
  range(lengthMs = hourMs): TimeRange {
    const endNanos = this.time('end') ?? this.nowNanos;
    const sinceNanos = nanosOfMs(this.durationMs('since') ?? lengthMs);
    const startNanos = this.time('start') ?? (endNanos < this.nowNanos ? endNanos : this.nowNanos) - sinceNanos;
    if (endNanos < startNanos) throw badParameter('end', 'must not be before start');
    return { startNanos, endNanos };
  }

  stepMs({ startNanos, endNanos }: TimeRange): number {
    const stepMs = this.durationMs('step') ?? Math.max(1, Number((endNanos - startNanos) / 250n / secondNanos)) * 1000;
    if (stepMs === 0) throw badParameter('step', 'must be 1ms or more');
    return Math.min(stepMs, Number.MAX_SAFE_INTEGER);
  }

  durationMs(name: string): number | undefined {
    const text = this.parameters.text(name);
    if (text === undefined) return undefined;
    const ms = /^\d{1,12}(\.\d*)?$/.test(text) ? Math.round(Number(text) * 1000) : durationMsOf(text);
    if (ms === undefined) throw badParameter(name, 'must be a number of seconds, or a duration such as 5m');
    return ms;
  }
}
