/** Appends lines that each raise an alert, and is the webhook that gets them. */
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import type { LogboomClient, RuleGroup } from '../../src/client/index.js';
import { topic } from '../support/nodes.js';

export const probeGroup: RuleGroup = {
  name: 'probe',
  rules: [
    {
      alert: 'Probe',
      expr: `{topic="${topic}"} |= "probe=" | logfmt`,
      labels: { probe: '{{ $labels.probe }}' },
      keepFiringForMs: 1000,
    },
  ],
};

/** It is no multiple of the engine's rounds, so that the lines meet each part of them. */
const everyMs = 730;
const patienceMs = 60_000;

export class Probe {
  readonly #arrivals = new EventEmitter().setMaxListeners(0);
  readonly #server = createServer((request, response) => {
    json(request).then(
      (body) => {
        for (const { labels } of (body as { alerts: { labels: Record<string, string> }[] }).alerts)
          this.#arrivals.emit(`probe ${labels['probe']}`);
        response.end();
      },
      () => response.destroy(),
    );
  });
  #sent = 0;

  /** Answers the webhook's URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The time from the start of each append to its notification; infinite if none comes within a minute. */
  async measure(client: LogboomClient, seconds: number): Promise<number[]> {
    const times: Promise<number>[] = [];
    for (const untilMs = performance.now() + 1000 * seconds; performance.now() < untilMs; await delay(everyMs))
      times.push(this.#time(client).catch(() => Infinity));
    return Promise.all(times);
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #time(client: LogboomClient): Promise<number> {
    const [number, startedMs] = [++this.#sent, performance.now()];
    const arrival = once(this.#arrivals, `probe ${number}`, { signal: AbortSignal.timeout(patienceMs) });
    const [arrivedMs] = await Promise.all([
      arrival.then(() => performance.now()),
      client.append(topic, [`probe=${number}`]),
    ]);
    return arrivedMs - startedMs;
  }
}
