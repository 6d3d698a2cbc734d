/** What the agent uses of a Kubernetes API server: pods by node, in pages and as a watch, over TLS with a token. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import type { Duplex } from 'node:stream';
import { TestAuthority } from '../../../support/certificates.js';

export interface MockPod {
  readonly metadata: {
    readonly uid: string;
    readonly namespace?: string;
    readonly labels?: object;
    readonly annotations?: object;
  };
  readonly spec: object;
  readonly status?: object;
}

export class MockApiServer {
  readonly tokenFile: string;
  readonly caFile: string;
  /** Every request gets this status. */
  refusal: number | undefined;
  readonly #server: Server;
  readonly #pods = new Map<string, object>();
  /** The event at index N has the version N + 1. */
  readonly #events: string[] = [];
  readonly #watches = new Set<ServerResponse>();
  /** `closeAllConnections` misses those that are in their TLS handshake, and they would bring requests after the close. */
  readonly #sockets = new Set<Duplex>();
  #oldestVersion = 0;
  #token = '';

  constructor(directory: string) {
    const authority = new TestAuthority();
    const { certificate: cert, key } = authority.issue('api', { hosts: ['127.0.0.1'] });
    this.tokenFile = path.join(directory, 'token');
    this.caFile = path.join(directory, 'ca.crt');
    writeFileSync(this.caFile, authority.certificate);
    this.rotateToken();
    this.#server = createServer({ cert, key }, (request, response) => this.#answer(request, response));
    this.#server.on('connection', (socket: Duplex) => this.#sockets.add(socket));
  }

  get url(): string {
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  async close(): Promise<void> {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    await once(this.#server, 'close');
  }

  rotateToken(): void {
    this.#token += 'x';
    writeFileSync(this.tokenFile, `${this.#token}\n`);
  }

  endWatches(): void {
    for (const watch of this.#watches) watch.end();
    this.#watches.clear();
  }

  /** A watch cannot go on from a version before now. */
  compact(): void {
    this.#oldestVersion = this.#events.length;
  }

  put(pod: MockPod, type = 'ADDED'): void {
    const metadata = { namespace: 'shop', ...pod.metadata, resourceVersion: String(this.#events.length + 1) };
    const object = { ...pod, metadata };
    if (type === 'DELETED') this.#pods.delete(pod.metadata.uid);
    else this.#pods.set(pod.metadata.uid, object);
    const line = `${JSON.stringify({ type, object })}\n`;
    this.#events.push(line);
    for (const watch of this.#watches) watch.write(line);
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams: query } = new URL(request.url!, 'https://127.0.0.1');
    if (this.refusal) return void response.writeHead(this.refusal).end();
    if (request.headers.authorization !== `Bearer ${this.#token}`) return void response.writeHead(401).end();
    if (pathname !== '/api/v1/pods' || query.get('fieldSelector') !== 'spec.nodeName=node-1')
      return void response.writeHead(400).end();
    if (!query.has('watch')) {
      // One pod a page.
      const index = Number(query.get('continue'));
      const next = index + 1 < this.#pods.size ? String(index + 1) : '';
      const items = [...this.#pods.values()].slice(index, index + 1);
      const metadata = { resourceVersion: String(this.#events.length), continue: next };
      return void response.end(JSON.stringify({ metadata, items }));
    }
    const version = Number(query.get('resourceVersion'));
    if (version < this.#oldestVersion) return void response.end('{"type":"ERROR","object":{"code":410}}\n');
    response.flushHeaders();
    for (const line of this.#events.slice(version)) response.write(line);
    this.#watches.add(response.on('close', () => this.#watches.delete(response)));
  }
}
