/** What the agent uses of a Docker engine: its API on a socket, and its data directory. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { Server, ServerResponse } from 'node:http';
import path from 'node:path';

export interface MockContainerOptions {
  readonly env?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly driver?: string;
  /** It cannot be inspected, as when its layer is damaged. */
  readonly isBroken?: boolean;
  readonly mounts?: readonly { Type: string; Source: string; Destination: string }[];
}

export interface MockContainer extends MockContainerOptions {
  readonly id: string;
  /** As the test reaches them. */
  readonly log: string;
  readonly upper: string;
  readonly lower: string;
  name: string;
  status: string;
}

export const dockerLine = (log: string, stream = 'stdout'): string =>
  `${JSON.stringify({ log, stream, time: '2025-01-01T00:00:00.000000001Z' })}\n`;

/** Its answers name paths of a host whose root is `hostRoot`. */
export class MockEngine {
  readonly socket: string;
  /** No events are sent or remembered. */
  isSilent = false;
  /** It has Podman's files and its names for events and states. */
  isPodman = false;
  /** It names no layers, as with Docker's containerd image store. */
  hidesLayers = false;
  lists = 0;
  subscriptions = 0;
  readonly #hostRoot: string;
  readonly #containers = new Map<string, MockContainer>();
  readonly #events: { Action: string; timeNano: number }[] = [];
  /** With the actions that each has asked for. */
  readonly #followers = new Map<ServerResponse, readonly string[]>();
  #server: Server | undefined;
  #created = 0;

  constructor(hostRoot: string) {
    this.#hostRoot = hostRoot;
    this.socket = path.join(hostRoot, 'engine.sock');
  }

  async listen(): Promise<void> {
    this.#server = createServer((request, response) => this.#answer(new URL(request.url!, 'http://engine'), response));
    await once(this.#server.listen(this.socket), 'listening');
  }

  async close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (!server) return;
    server.close();
    server.closeAllConnections();
    await once(server, 'close');
  }

  create(name: string, options: MockContainerOptions = {}): MockContainer {
    const id = createHash('sha256').update(`${this.#created++}`).digest('hex');
    const at = (...names: string[]): string => path.join(this.#hostRoot, 'docker', ...names);
    const log = this.isPodman
      ? at('overlay-containers', id, 'userdata', 'ctr.log')
      : at('containers', id, `${id}-json.log`);
    const container = { ...options, id, name, status: 'created', log, upper: at(id, 'diff'), lower: at(id, 'image') };
    for (const directory of [path.dirname(log), container.upper, container.lower])
      mkdirSync(directory, { recursive: true });
    this.#containers.set(id, container);
    this.#emit('create', container);
    return container;
  }

  start(container: MockContainer): void {
    if (container.driver === undefined) appendFileSync(container.log, '');
    container.status = 'running';
    this.#emit('start', container);
  }

  run(name: string, options: MockContainerOptions = {}): MockContainer {
    const container = this.create(name, options);
    this.start(container);
    return container;
  }

  print(container: MockContainer, ...lines: string[]): void {
    appendFileSync(container.log, lines.map((line) => dockerLine(`${line}\n`)).join(''));
  }

  stop(container: MockContainer): void {
    container.status = this.isPodman ? 'stopped' : 'exited';
    this.#emit('die', container);
  }

  checkHealth(container: MockContainer): void {
    this.#emit('exec_start', container);
  }

  remove(container: MockContainer): void {
    if (container.status === 'running') this.stop(container);
    for (const inside of [container.log, container.upper]) rmSync(path.dirname(inside), { recursive: true });
    this.#containers.delete(container.id);
    this.#emit(this.isPodman ? 'remove' : 'destroy', container);
  }

  #emit(action: string, { id, name, labels }: MockContainer): void {
    if (this.isSilent) return;
    const actor = { ID: id, Attributes: { ...labels, name, image: 'app:1' } };
    const timeNano = Math.max((Date.now() + 0.5) * 1e6, (this.#events.at(-1)?.timeNano ?? 0) + 5000);
    const event = { Type: 'container', Action: action, Actor: actor, timeNano };
    this.#events.push(event);
    if (!this.isPodman && this.#events.length > 256) this.#events.shift();
    for (const [follower, actions] of this.#followers)
      if (actions.includes(action)) follower.write(`${JSON.stringify(event)}\n`);
  }

  #answer({ pathname, searchParams }: URL, response: ServerResponse): void {
    const json = (value: unknown): void => void response.end(JSON.stringify(value));
    if (pathname === '/info') return json({ DockerRootDir: '/docker' });
    if (pathname === '/containers/json') this.lists += 1;
    if (pathname === '/containers/json')
      return json([...this.#containers.values()].map(({ id, status }) => ({ Id: id, State: status })));
    if (pathname === '/events') {
      const nanosOf = (name: string): number => Number(searchParams.get(name) ?? Infinity) * 1e9;
      const all = this.#events.map(({ Action }) => Action);
      const { event: actions = all } = JSON.parse(searchParams.get('filters') ?? '{}') as { event?: string[] };
      response.flushHeaders();
      for (const event of this.#events)
        if (actions.includes(event.Action) && event.timeNano >= nanosOf('since') && event.timeNano <= nanosOf('until'))
          response.write(`${JSON.stringify(event)}\n`);
      if (this.isPodman ? searchParams.get('stream') === 'false' : searchParams.has('until'))
        return void response.end();
      this.subscriptions += 1;
      this.#followers.set(
        response.on('close', () => this.#followers.delete(response)),
        actions,
      );
      return;
    }
    const container = this.#containers.get(pathname.split('/')[2] ?? '');
    if (!container) return void response.writeHead(404).end('{"message":"No such container"}');
    if (container.isBroken) return void response.writeHead(500).end('{}');
    const onHost = (at: string): string => at.slice(this.#hostRoot.length);
    json({
      Id: container.id,
      Name: `/${container.name}`,
      LogPath: (container.status === 'created' && !this.isPodman) || container.driver ? '' : onHost(container.log),
      State: { Status: container.status, Pid: 0 },
      Config: { Image: 'app:1', Env: container.env ?? null, Labels: container.labels ?? {} },
      HostConfig: { LogConfig: { Type: container.driver ?? 'json-file' } },
      GraphDriver: this.hidesLayers
        ? undefined
        : { Data: { UpperDir: onHost(container.upper), LowerDir: onHost(container.lower) } },
      Mounts: container.mounts ?? [],
    });
  }
}
