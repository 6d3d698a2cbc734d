/** Sends what Grafana's Loki data source sends, and reads answers as it does. */
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';

export type Labels = Record<string, string>;
type Parameters = Record<string, string | number | bigint>;
type Sample = [seconds: number, value: string];

export interface Stream {
  readonly stream: Labels;
  readonly values: [nanos: string, line: string, categories?: { structuredMetadata?: Labels; parsed?: Labels }][];
}

export interface Result<Item> {
  readonly status: string;
  readonly warnings?: string[];
  readonly data: { readonly resultType: string; readonly result: Item[]; readonly stats?: object };
}

export interface Series {
  readonly metric: Labels;
  readonly value?: Sample;
  readonly values?: Sample[];
}

export interface LiveTail {
  readonly socket: WebSocket;
  readonly lines: string[];
  readonly dropped: { readonly labels: Labels; readonly timestamp: string }[];
}

export class Grafana {
  readonly #url: string;
  readonly #headers: Labels;

  constructor(url: string | undefined, headers: Labels = {}) {
    this.#url = `${url}/loki/api/v1`;
    this.#headers = headers;
  }

  async push(...streams: { stream: Labels; values: [bigint, string, Labels?][] }[]): Promise<void> {
    const body = JSON.stringify({ streams }, (_, value: unknown) => (typeof value === 'bigint' ? `${value}` : value));
    const headers = { ...this.#headers, 'content-type': 'application/json' };
    const response = await fetch(`${this.#url}/push`, { method: 'POST', headers, body });
    expect(response.status, await response.text()).toBe(204);
  }

  fetch(path: string, parameters: Parameters = {}, headers: Labels = {}): Promise<Response> {
    return fetch(this.#urlOf(path, parameters), { headers: { ...this.#headers, ...headers } });
  }

  async get<Body = { data: string[] }>(path: string, parameters?: Parameters, headers?: Labels): Promise<Body> {
    const response = await this.fetch(path, parameters, headers);
    const text = await response.text();
    expect(response.status, text).toBe(200);
    return JSON.parse(text) as Body;
  }

  /** As its back end does, for Explore, panels and alert rules. */
  query<Item = Series>(parameters: Parameters): Promise<Result<Item>> {
    const isInstant = 'time' in parameters;
    const all = { direction: 'backward', limit: 1000, ...(isInstant ? {} : { step: '2000ms' }), ...parameters };
    const headers = { 'x-loki-response-encoding-flags': 'categorize-labels' };
    return this.get(isInstant ? 'query' : 'query_range', all, headers);
  }

  /** The entries of all streams in one list, which is then sorted by time. */
  async lines(parameters: Parameters): Promise<string[]> {
    const { data } = await this.query<Stream>(parameters);
    const sign = parameters['direction'] === 'forward' ? 1 : -1;
    const entries = data.result.flatMap(({ values }) => values);
    return entries.sort(([one], [other]) => sign * Number(BigInt(one) - BigInt(other))).map(([, line]) => line);
  }

  async checkHealth(): Promise<void> {
    const { data } = await this.query({ query: 'vector(1)+vector(1)', time: 4_000_000_000 });
    expect(data).toMatchObject({ resultType: 'vector', result: [{ metric: {}, value: [4_000_000_000, '2'] }] });
  }

  /** Rejects with the status of a refusal in its message. */
  async tail(parameters: Parameters): Promise<LiveTail> {
    const socket = new WebSocket(this.#urlOf('tail', parameters).replace('http', 'ws'), { headers: this.#headers });
    const tail: LiveTail = { socket, lines: [], dropped: [] };
    onTestFinished(() => socket.terminate());
    socket.on('message', (data: Buffer, isBinary) => {
      expect(isBinary).toBe(false);
      const message = JSON.parse(String(data)) as { streams: Stream[]; dropped_entries: LiveTail['dropped'] };
      tail.lines.push(...message.streams.flatMap(({ values }) => values.map(([, line]) => line)));
      tail.dropped.push(...message.dropped_entries);
    });
    await once(socket, 'open');
    return tail;
  }

  #urlOf(path: string, parameters: Parameters): string {
    const pairs = Object.entries(parameters).map(([name, value]): [string, string] => [name, String(value)]);
    return `${this.#url}/${path}?${new URLSearchParams(pairs).toString()}`;
  }
}

export const nowNanos = (): bigint => BigInt(Date.now()) * 1_000_000n;
