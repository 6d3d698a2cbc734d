/** What the operator uses of a Kubernetes API server. It checks no schema, so the operator sees whatever a test writes. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Resource, Status } from '../../../src/collect/operator/resources.js';

const base = '/apis/logboom.io/v1alpha1';

export class MockApiServer {
  /** Answers the status with which a request is refused. */
  refusal: ((request: IncomingMessage) => number | undefined) | undefined;
  refusals = 0;
  patches = 0;
  readonly #server = createServer((request, response) => void this.#answer(request, response));
  readonly #resources = new Map<string, Resource>();
  /** The event at index N has the version N + 1. */
  readonly #events: string[] = [];
  readonly #watches = new Set<ServerResponse>();

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  async close(): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, 'close');
  }

  /** @param key NAMESPACE/NAME */
  apply(key: string, spec: object = {}): void {
    const [namespace = '', name = ''] = key.split('/');
    const before = this.#resources.get(key);
    const creationTimestamp = new Date(1000 * this.#events.length).toISOString();
    const metadata = { namespace, name, creationTimestamp, resourceVersion: '', generation: 0, ...before?.metadata };
    const changed = { ...before, spec, metadata: { ...metadata, generation: metadata.generation + 1 } };
    this.#record(before ? 'MODIFIED' : 'ADDED', key, changed);
  }

  delete(key: string): void {
    this.#record('DELETED', key, this.#resources.get(key)!);
  }

  /** Undefined until it is that of the present spec. */
  statusOf(key: string): Status | undefined {
    const { status, metadata } = this.#resources.get(key)!;
    return status?.observedGeneration === metadata.generation ? status : undefined;
  }

  /** As when etcd has compacted its history. */
  expireWatches(): void {
    for (const watch of this.#watches) watch.end('{"type":"ERROR","object":{"code":410}}\n');
    this.#watches.clear();
  }

  #record(type: string, key: string, resource: Resource): void {
    const resourceVersion = String(this.#events.length + 1);
    const object = { ...resource, metadata: { ...resource.metadata, resourceVersion } };
    if (type === 'DELETED') this.#resources.delete(key);
    else this.#resources.set(key, object);
    const line = `${JSON.stringify({ type, object })}\n`;
    this.#events.push(line);
    for (const watch of this.#watches) watch.write(line);
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams: query } = new URL(request.url!, 'http://127.0.0.1');
    const refusal = this.refusal?.(request);
    if (refusal !== undefined) this.refusals += 1;
    if (refusal !== undefined) return void response.writeHead(refusal).end();
    if (request.method === 'PATCH') {
      const patch = await json(request).catch(() => undefined);
      return void response.writeHead(patch ? this.#patch(pathname, patch as Resource) : 400).end();
    }
    if (pathname !== `${base}/logpipelines`) return void response.writeHead(404).end();
    if (!query.has('watch')) {
      // One resource a page.
      const index = Number(query.get('continue'));
      const next = index + 1 < this.#resources.size ? String(index + 1) : '';
      const items = [...this.#resources.values()].slice(index, index + 1);
      const metadata = { resourceVersion: String(this.#events.length), continue: next };
      return void response.end(JSON.stringify({ metadata, items }));
    }
    response.flushHeaders();
    for (const line of this.#events.slice(Number(query.get('resourceVersion')))) response.write(line);
    this.#watches.add(response.on('close', () => this.#watches.delete(response)));
  }

  #patch(pathname: string, patch: Resource): number {
    const key = /\/namespaces\/(.+)\/logpipelines\/(.+)\/status$/.exec(pathname)?.slice(1).join('/') ?? '';
    const resource = this.#resources.get(key);
    if (resource === undefined) return 404;
    if (patch.metadata.resourceVersion !== resource.metadata.resourceVersion) return 409;
    const fields = Object.entries({ ...resource.status, ...patch.status }).filter(([, value]) => value !== null);
    this.#record('MODIFIED', key, { ...resource, status: Object.fromEntries(fields) as unknown as Status });
    this.patches += 1;
    return 200;
  }
}
