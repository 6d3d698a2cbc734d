/** Checks that the alert of a series stays the same alert for as long as the series lasts, whichever nodes evaluate it, and that a series which lasted fires even if no node was there. */
import type { Alert } from '../../src/lib/proto/generated/logboom/v1/alerts.js';
import type { Verdict } from '../checkers/verdict.js';

interface Series {
  /** The record that ends it has been sent. */
  mayEnd: boolean;
  /** It has lasted for long enough to fire. */
  mustFire?: boolean;
  activeMs?: number;
  firedMs?: number;
  /** By receiver. */
  readonly heard: Map<string, 'firing' | 'resolved'>;
}

const invariant = 'alerts-outlast-failovers';

export class SeriesBook {
  readonly #verdict: Verdict;
  readonly #forMs: number | undefined;
  readonly #series = new Map<string, Series>();

  /** @param forMs undefined where clocks are wrong, and so may move the start of `for` */
  constructor(verdict: Verdict, forMs: number | undefined) {
    this.#verdict = verdict;
    this.#forMs = forMs;
  }

  /** Before the record is sent. The writer insists on it. */
  begins(name: string): void {
    this.#series.set(name, { mayEnd: false, heard: new Map() });
  }

  /** @param mustFire whether its ticks span `for`, whenever they are evaluated */
  ends(name: string, mustFire: boolean): void {
    const series = this.#series.get(name);
    if (series !== undefined) Object.assign(series, { mayEnd: true, mustFire });
  }

  /** Call it before a listing is asked for, and its result with the answer. */
  beginListing(): (alerts: readonly Alert[]) => void {
    const known = [...this.#series].filter(([, { mayEnd, activeMs }]) => !mayEnd && activeMs !== undefined);
    const fired = new Set(known.filter(([, { firedMs }]) => firedMs !== undefined).map(([name]) => name));
    return (alerts) => {
      for (const alert of alerts) this.#see(alert);
      for (const [name, { mayEnd }] of known) {
        const state = alerts.find(({ labels }) => labels['series'] === name)?.state ?? 'gone';
        const isKept = mayEnd || state === 'firing' || (state === 'pending' && !fired.has(name));
        this.#verdict.require(isKept, invariant, () => `the alert of series ${name}, which goes on, is ${state} now`);
      }
    };
  }

  heard(receiver: string, alert: Alert): void {
    const series = this.#see(alert);
    if (series === undefined) return;
    const what = `${receiver} hears that series ${alert.labels['series']} resolved`;
    if (alert.state === 'resolved') {
      this.#verdict.require(series.mayEnd, invariant, () => `${what}, but it goes on`);
      this.#verdict.require(series.heard.has(receiver), invariant, () => `${what}, but not that it fired`);
      series.heard.set(receiver, 'resolved');
    } else if (!series.heard.has(receiver)) series.heard.set(receiver, 'firing');
  }

  /** What the receiver has yet to hear. */
  missing(receiver: string): string | undefined {
    for (const [name, { mayEnd, mustFire, firedMs, heard }] of this.#series) {
      const owed = !mayEnd ? 'firing' : firedMs === undefined && !mustFire ? undefined : 'resolved';
      if (heard.get(receiver) !== owed) return `${receiver} has not heard that series ${name} is ${owed}`;
    }
    return undefined;
  }

  #see({ labels, state, activeUnixMs, firedUnixMs }: Alert): Series | undefined {
    const name = labels['series'] ?? '';
    const series = this.#series.get(name);
    const require = (holds: boolean, what: string): void =>
      this.#verdict.require(holds, invariant, () => `the alert of series ${name} ${what}`);
    require(series !== undefined, 'has no series');
    if (series === undefined) return undefined;
    series.activeMs ??= activeUnixMs;
    if (this.#forMs !== undefined)
      require(activeUnixMs === series.activeMs, `began its \`for\` again, ${activeUnixMs - series.activeMs} ms later`);
    if (state === 'pending') return series;
    series.firedMs ??= firedUnixMs;
    require(firedUnixMs === series.firedMs, `fired again, ${firedUnixMs - series.firedMs} ms later`);
    require(firedUnixMs - activeUnixMs >= (this.#forMs ?? 0), `fired after only ${firedUnixMs - activeUnixMs} ms`);
    return series;
  }
}
