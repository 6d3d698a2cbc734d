/** A container engine that is started for the test and stopped after it, with a socket and directories of its own. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { homedir } from 'node:os';
import path from 'node:path';
import { finish, pause, run, text } from './commands.js';

const root = path.resolve(import.meta.dirname, '../..');
const cache = process.env['LOGBOOM_CACHE'] ?? path.join(homedir(), '.cache', 'logboom');
export const baseImage = /^FROM (\S+)/m.exec(readFileSync(path.join(root, 'Dockerfile'), 'utf8'))?.[1] ?? '';
const startTimeoutMs = 60_000;
const stopTimeoutMs = 60_000;

export class Engine {
  /** `docker compose`, or the older `docker-compose`. */
  readonly compose: readonly string[];
  readonly socket: string;
  /** In the cache, so that the base image and the layers of the last build are kept. */
  readonly dataDirectory = path.join(cache, 'container-engine');
  readonly #daemons: ChildProcess[] = [];

  private constructor(compose: readonly string[], socket: string) {
    this.compose = compose;
    this.socket = socket;
  }

  /** Answers why not, where it cannot be started. From here on, every `docker` command of this process goes to it. */
  static async open(directory: string): Promise<Engine | string> {
    const at = (name: string): string => path.join(directory, name);
    const socket = at('docker.sock');
    process.env['DOCKER_HOST'] = `unix://${socket}`;
    delete process.env['DOCKER_CONTEXT'];
    const where = await text([process.execPath, path.join(root, 'scripts/ci-services.mjs'), '--where', 'containers']);
    if (where === '') return 'no container engine is installed (node scripts/ci-services.mjs)';
    if (process.getuid?.() !== 0) return 'only root can start a container engine';
    if ((await finish(['pgrep', '-x', 'dockerd'])).code === 0)
      return 'another Docker engine runs, and a second one would overwrite its firewall rules: stop it for this test';

    const engine = new Engine(where.split(' '), socket);
    writeFileSync(at('containerd.toml'), 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n');
    writeFileSync(at('daemon.json'), '{}');
    const containerd = [
      ...['containerd', '--config', at('containerd.toml'), '--address', at('containerd.sock')],
      ...['--root', at('containerd'), '--state', at('containerd-state')],
    ];
    const dockerd = [
      ...['dockerd', '--config-file', at('daemon.json'), '--host', `unix://${socket}`, '--pidfile', at('dockerd.pid')],
      ...['--containerd', at('containerd.sock'), '--data-root', engine.dataDirectory, '--exec-root', at('run')],
    ];
    const log = at('engine.log');
    const isUp =
      (await engine.#start(containerd, log, async () => existsSync(at('containerd.sock')))) &&
      (await engine.#start(dockerd, log, answers));
    if (isUp) return engine;
    await engine.stop();
    const said = readFileSync(log, 'utf8').trim().split('\n').slice(-5).join('\n');
    return `the container engine does not start here:\n${said}`;
  }

  /** The image that the Dockerfile begins with: the one that is there, a stand-in where a script makes one, or the official one. */
  async provideBaseImage(): Promise<string> {
    const image = baseImage;
    if ((await finish(['docker', 'image', 'inspect', image])).code === 0) return `${image}, which was there`;
    const standIn = process.env['LOGBOOM_TEST_BASE_IMAGE_SCRIPT'];
    if (standIn) return text(['bash', standIn, image], { timeoutMs: 15 * 60_000 });
    await run(['docker', 'pull', image], { timeoutMs: 15 * 60_000 });
    return `${image}, pulled`;
  }

  async stop(): Promise<void> {
    for (const daemon of this.#daemons.toReversed()) await stopDaemon(daemon);
    // The engine leaves this mounted once a container has used the host's network, and its directory could not be removed.
    await finish(['umount', path.join(path.dirname(this.socket), 'run/netns/default')]);
  }

  async #start([program = '', ...args]: string[], log: string, isUp: () => Promise<boolean>): Promise<boolean> {
    const output = openSync(log, 'a');
    // A process group of its own: Ctrl-C is for the test, which stops the engine after its containers.
    const daemon = spawn(program, args, { stdio: ['ignore', output, output], detached: true });
    daemon.on('error', () => {});
    closeSync(output);
    this.#daemons.push(daemon);
    const untilMs = performance.now() + startTimeoutMs;
    while (!(await isUp())) {
      if (daemon.exitCode !== null || performance.now() > untilMs) return false;
      await pause(200);
    }
    return true;
  }
}

const answers = async (): Promise<boolean> => (await finish(['docker', 'info'], { timeoutMs: 10_000 })).code === 0;

async function stopDaemon(daemon: ChildProcess): Promise<void> {
  if (daemon.pid === undefined || daemon.exitCode !== null || daemon.signalCode !== null) return;
  const exited = once(daemon, 'exit');
  daemon.kill('SIGTERM');
  const timer = setTimeout(() => daemon.kill('SIGKILL'), stopTimeoutMs);
  await exited;
  clearTimeout(timer);
}
