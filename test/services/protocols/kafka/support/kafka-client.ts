/** A client that sends single Kafka requests, encoded by the listener's own tables. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { onTestFinished } from 'vitest';
import { saslAuthenticate, saslHandshake } from '../../../../../src/services/protocols/kafka/server/messages.js';
import { KafkaReader } from '../../../../../src/services/protocols/kafka/wire/bytes.js';
import * as frames from '../../../../../src/services/protocols/kafka/wire/frames.js';
import { wireEncodingOf } from '../../../../../src/services/protocols/kafka/wire/schema.js';
import type { Socket } from 'node:net';
import type { AnyApi } from '../../../../../src/services/protocols/kafka/wire/schema.js';

export type RequestInit<Api extends AnyApi> = NonNullable<Api['request']['types']>['init'];
export type ResponseOf<Api extends AnyApi> = NonNullable<Api['response']['types']>['value'];

export function requestFrame<Api extends AnyApi>(
  api: Api,
  request: RequestInit<Api>,
  { version = api.versions[1], correlationId = 0, clientId = 'test' } = {},
): Buffer {
  return frames.requestFrame(api, request, { version, correlationId, clientId });
}

/** @param frame without its size */
export function readResponse<Api extends AnyApi>(api: Api, version: number, frame: Buffer): ResponseOf<Api> {
  const reader = new KafkaReader(frame.subarray(4), { elementsMax: Infinity, textBytesMax: Infinity });
  const encoding = wireEncodingOf(api, version);
  if (frames.hasResponseTags(api, version)) frames.headerTags.read(reader, encoding);
  const response = api.response.read(reader, encoding);
  if (reader.position < reader.bytes.length) throw new Error(`bytes are left over in the answer to ${api.name}`);
  return response;
}

/** Closed at the end of the test. */
export class KafkaClient {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  clientId = 'test';
  #correlationId = 0;
  #unread = Buffer.alloc(0);
  readonly #waiting: { resolve: (frame: Buffer) => void; reject: (error: Error) => void }[] = [];

  constructor(socket: Socket) {
    this.socket = socket;
    this.closed = new Promise((resolve) => socket.on('close', resolve));
    socket.on('error', () => {});
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('close', () => this.#receive(Buffer.alloc(0)));
    onTestFinished(() => void socket.destroy());
  }

  /** @param address `HOST:PORT` */
  static async connect(address: string | undefined, token?: string): Promise<KafkaClient> {
    const { hostname, port } = new URL(`tcp://${address}`);
    const client = new KafkaClient(connect({ host: hostname, port: Number(port), noDelay: true }));
    await once(client.socket, 'connect');
    const refusal = token === undefined ? undefined : await client.authenticate(token);
    if (refusal?.errorCode) throw new Error(`SASL failed: ${refusal.errorMessage}`);
    return client;
  }

  async authenticate(token: string): Promise<ResponseOf<typeof saslAuthenticate>> {
    await this.call(saslHandshake, { mechanism: 'PLAIN' });
    return this.call(saslAuthenticate, { authBytes: Buffer.from(`\0anyone\0${token}`) });
  }

  /** Sends at once, so calls that are not awaited are pipelined. Rejects if the connection closes. */
  async call<Api extends AnyApi>(
    api: Api,
    request: RequestInit<Api>,
    version = api.versions[1],
  ): Promise<ResponseOf<Api>> {
    const correlationId = this.send(api, request, version);
    const frame = await this.nextFrame();
    if (frame.readInt32BE() !== correlationId) throw new Error(`the answer to ${api.name} is out of order`);
    return readResponse(api, version, frame);
  }

  /** For a request that gets no answer. Returns its correlation id. */
  send<Api extends AnyApi>(api: Api, request: RequestInit<Api>, version = api.versions[1]): number {
    const correlationId = (this.#correlationId += 1);
    this.socket.write(requestFrame(api, request, { version, correlationId, clientId: this.clientId }));
    return correlationId;
  }

  /** Without its size. */
  nextFrame(): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#receive(Buffer.alloc(0));
    });
  }

  #receive(chunk: Buffer): void {
    if (chunk.length > 0) this.#unread = Buffer.concat([this.#unread, chunk]);
    while (this.#waiting.length > 0 && this.#unread.length >= 4) {
      const end = 4 + this.#unread.readInt32BE();
      if (this.#unread.length < end) break;
      this.#waiting.shift()?.resolve(this.#unread.subarray(4, end));
      this.#unread = this.#unread.subarray(end);
    }
    if (this.socket.closed)
      for (const { reject } of this.#waiting.splice(0)) reject(new Error('the connection closed'));
  }
}
