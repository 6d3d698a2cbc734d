/** A PostgreSQL client that shows every message, and shares no code with the listener. */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { ConnectionOptions } from 'node:tls';
import { onTestFinished } from 'vitest';

type Part = string | Buffer;

export const int16 = (value: number): Buffer => int32(value).subarray(2);
export const int32 = (value: number): Buffer => Buffer.from(Int32Array.of(value).buffer).reverse();
export const sized = (bytes: Buffer | null): Buffer =>
  bytes === null ? int32(-1) : Buffer.concat([int32(bytes.length), bytes]);

/** A string gets its closing zero. */
export function message(type: string, ...parts: readonly Part[]): Buffer {
  const body = Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(`${part}\0`) : part)));
  return Buffer.concat([Buffer.from(type), int32(4 + body.length), body]);
}

const list = (items: readonly Buffer[]): Buffer => Buffer.concat([int16(items.length), ...items]);

export const startup = (parameters: Readonly<Record<string, string>> = {}, version = 0x3_0000): Buffer =>
  message('', int32(version), ...Object.entries({ user: 'test', ...parameters }).flat(), '');
export const sslRequest = message('', int32(80_877_103));
export const sync = message('S');
export const parse = (name: string, sql: string, oids: readonly number[] = []): Buffer =>
  message('P', name, sql, list(oids.map(int32)));
export const describe = (kind: 'S' | 'P', name: string): Buffer => message('D', kind + name);
export const execute = (portal: string, rowsMax = 0): Buffer => message('E', portal, int32(rowsMax));

/** Strings go as text, and buffers as binary. */
export function bind(
  portal: string,
  statement: string,
  values: readonly (Part | null)[] = [],
  results: readonly number[] = [],
): Buffer {
  const formats = values.map((value) => int16(Number(Buffer.isBuffer(value))));
  const encoded = values.map((value) => sized(value === null ? null : Buffer.from(value)));
  return message('B', portal, statement, list(formats), list(encoded), list(results.map(int16)));
}

const oidsIn = (body: Buffer): number[] =>
  Array.from({ length: body.readInt16BE() }, (_, index) => body.readInt32BE(2 + 4 * index));

function valuesIn(body: Buffer): string[] {
  const values = [];
  for (let at = 2; at < body.length;) {
    const length = body.readInt32BE(at);
    const bytes = body.subarray(at + 4, (at += 4 + Math.max(0, length)));
    values.push(length < 0 ? 'NULL' : bytes.some((byte) => byte < 9) ? `0x${bytes.toString('hex')}` : bytes.toString());
  }
  return values;
}

function columnsIn(body: Buffer): string[] {
  const columns = [];
  for (let at = 2; at < body.length;) {
    const end = body.indexOf(0, at);
    columns.push(
      `${body.toString('utf8', at, end)}:${body.readInt32BE(end + 7)}${body.readInt16BE(end + 17) === 1 ? ':binary' : ''}`,
    );
    at = end + 19;
  }
  return columns;
}

const plain: Readonly<Record<string, string>> = {
  1: 'parsed',
  2: 'bound',
  3: 'closed',
  n: 'no data',
  s: 'suspended',
  I: 'empty',
  c: 'copied',
};

export class PostgresClient {
  /** The text of the last error or warning. */
  text = '';
  /** What cancels the session's statement. */
  key: Buffer = Buffer.alloc(8);
  socket: Socket;
  #unread: Buffer = Buffer.alloc(0);
  #chunks: AsyncIterator<Buffer> | undefined;

  /** @param url of the listener, or the path of a socket */
  constructor(url = '') {
    const address = url.startsWith('/') ? { path: url } : { port: Number(new URL(url).port), host: '127.0.0.1' };
    this.socket = connect(address).on('error', () => {});
    onTestFinished(() => void this.socket.destroy());
  }

  async startTls(options: ConnectionOptions): Promise<this> {
    this.socket.write(sslRequest);
    const [answer] = (await once(this.socket, 'data')) as [Buffer];
    if (String(answer) !== 'S') throw new Error(`the server answered ${String(answer)}`);
    this.socket = connectTls({ ...options, host: '127.0.0.1', socket: this.socket }).on('error', () => {});
    return this;
  }

  /** The answers up to ReadyForQuery, a request for the password, or `end`. */
  async ask(...messages: readonly Buffer[]): Promise<string[]> {
    this.socket.write(Buffer.concat(messages));
    const answers = [];
    do answers.push(await this.next());
    while (!/^(ready .|password\?|end)$/.test(answers.at(-1) ?? ''));
    return answers;
  }

  query(sql: string): Promise<string[]> {
    return this.ask(message('Q', sql));
  }

  /** The rows of a query that succeeds, with `|` between their values. */
  async rows(sql: string): Promise<string[]> {
    const answers = await this.query(sql);
    if (answers.some((answer) => /^(ERROR|FATAL|end)/.test(answer))) throw new Error(this.text);
    return answers.filter((answer) => answer.startsWith('row ')).map((answer) => answer.slice(4));
  }

  /** The next message in a few words. */
  async next(): Promise<string> {
    this.#chunks ??= this.socket[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    while (this.#unread.length < 5 || this.#unread.length < 1 + this.#unread.readInt32BE(1)) {
      const chunk = await this.#chunks.next().catch(() => undefined);
      if (chunk === undefined || chunk.done) return 'end';
      this.#unread = Buffer.concat([this.#unread, chunk.value]);
    }
    const [type, body] = [
      this.#unread.toString('latin1', 0, 1),
      this.#unread.subarray(5, 1 + this.#unread.readInt32BE(1)),
    ];
    this.#unread = this.#unread.subarray(5 + body.length);
    const strings = (): string[] => body.toString().split('\0');
    const field = (code: string): string =>
      strings()
        .find((each) => each.startsWith(code))
        ?.slice(1) ?? '';
    if (type === 'K') this.key = body;
    if (type === 'E' || type === 'N') this.text = field('M');
    const describers: Readonly<Record<string, () => string>> = {
      E: () => `${field('S')} ${field('C')}`,
      N: () => `${field('S')} ${field('C')}`,
      R: () => (body.readInt32BE() === 0 ? 'admitted' : 'password?'),
      K: () => 'key',
      S: () => strings().slice(0, 2).join('='),
      Z: () => `ready ${body.toString()}`,
      C: () => strings()[0] ?? '',
      T: () => `columns ${columnsIn(body).join(' ')}`,
      D: () => `row ${valuesIn(body).join('|')}`,
      H: () => `copying ${body.toString('hex')}`,
      d: () => `data ${body.includes(0) ? body.toString('hex') : body.toString()}`,
      t: () => `parameters ${oidsIn(body).join(' ')}`,
      v: () =>
        `version ${body.readInt16BE()}.${body.readInt16BE(2)} without ${body.toString('utf8', 8, body.length - 1)}`,
    };
    return describers[type]?.() ?? plain[type] ?? `unknown ${type}`;
  }
}

/** A client with a session. */
export async function logIn(url: string | undefined, token?: string): Promise<PostgresClient> {
  const client = new PostgresClient(url);
  const answers = await client.ask(startup());
  const last = token === undefined ? answers : await client.ask(message('p', token));
  if (last.at(-1) !== 'ready I') throw new Error(`${last.join(', ')}: ${client.text}`);
  return client;
}
