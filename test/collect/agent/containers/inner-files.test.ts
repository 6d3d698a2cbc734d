import { appendFileSync, mkdirSync, renameSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { ContainerFiles } from '../../../../src/collect/agent/containers/container-files.js';
import { rounds } from '../../../support/rounds.js';
import { pipelineTo, temporaryHost, withEngine } from './test-agent.js';
import { needsLinux } from '../../../support/linux.js';

beforeEach((context) => needsLinux(context, 'opening files through /proc/self/fd'));

function put(directory: string, file: string, content: string): void {
  mkdirSync(path.dirname(path.join(directory, file)), { recursive: true });
  appendFileSync(path.join(directory, file), content);
}

const bind = (source: string, destination: string) => ({ Type: 'bind', Source: source, Destination: destination });

describe('files inside a container', () => {
  test('are named by their path there, in its own layer, behind links of its image and in mounts', async () => {
    const { host, engine, agent } = await withEngine();
    put(host, 'srv/logs/mounted.log', 'mounted\n');
    const app = engine.run('app', { mounts: [bind('/srv/logs', '/logs/host')] });
    put(app.lower, 'data/image.log', 'of the image\n');
    symlinkSync('/data', path.join(app.lower, 'logs'));
    await agent.start(await pipelineTo('t', { paths: ['/logs/**/*.log'], excludePaths: ['debug.log'] }));
    put(app.upper, 'data/debug.log', 'excluded\n');
    put(app.upper, 'data/own.log', 'own\n');
    engine.print(app, 'output');

    const files = (): string[] => agent.registry.records.map(({ labels, text }) => `${labels['file']} ${text}`).sort();
    await expect.poll(files).toEqual(['/logs/host/mounted.log mounted', '/logs/own.log own']);
    expect(agent.registry.records[0]?.labels).toMatchObject({ host: 'h', container: 'app', image: 'app:1' });
    put(app.upper, 'data/own.log', 'last words');
    engine.remove(app);
    await expect.poll(files).toContain('/logs/own.log last words');
    await expect.poll(agent.remembered).toEqual(['mounted-file:/srv/logs/mounted.log']);
  });

  test('are read once when containers share them or follow each other', async () => {
    const { host, engine, agent } = await withEngine();
    put(host, 'volume/app.log', '1\n');
    const old = engine.run('old', { mounts: [bind('/volume', '/logs')] });
    await agent.start(await pipelineTo('t', { paths: ['/logs/*.log', '/other/*.log'] }));
    const next = engine.run('new', { mounts: [bind('/volume', '/other')] });
    put(next.upper, 'logs/own.log', 'own\n');
    await expect.poll(agent.routed).toEqual(['t 1', 't own']);
    engine.remove(old);
    await expect
      .poll(() => agent.registry.sources.map((source) => source.status().labels['file']))
      .toContain('/other/app.log');
    put(host, 'volume/app.log', '2\n');
    await expect.poll(agent.routed).toEqual(['t 1', 't 2', 't own']);
  });

  test("are allowed by their path in the container, but the host's by the host's path", async () => {
    const { host, engine, agent } = await withEngine();
    put(host, 'etc/secret.log', 'secret\n');
    put(host, 'srv/open.log', 'open\n');
    const app = engine.run('app', { mounts: [bind('/etc', '/logs/a'), bind('/srv', '/logs/b')] });
    put(app.upper, 'logs/own.log', 'own\n');
    put(app.upper, 'run/key', 'key\n');
    symlinkSync('/run/key', path.join(app.upper, 'logs/key.log'));
    const mayRead = (what: string): boolean => what.startsWith('container:/logs/') || what.startsWith('/srv/');
    await agent.start(await pipelineTo('t', { paths: ['/logs/**/*.log'] }, { mayRead }));
    await expect.poll(agent.routed).toEqual(['t open', 't own']);
    expect(agent.collector.problems().sort()).toEqual([
      expect.stringContaining('/logs/a/secret.log'),
      expect.stringContaining('/logs/key.log'),
    ]);
  });

  test('that an engine hides in a stopped container are a problem and in the ledger, and its volumes are read', async () => {
    const { host, engine, agent } = await withEngine();
    engine.hidesLayers = true;
    put(host, 'volume/app.log', 'mounted\n');
    const app = engine.run('app', { mounts: [bind('/volume', '/data')] });
    put(app.upper, 'logs/app.log', 'hidden\n');
    engine.stop(app);
    await agent.start(await pipelineTo('t', { paths: ['/logs/*.log', '/data/*.log'] }));
    await expect.poll(agent.texts).toEqual(['mounted']);
    const advice = expect.stringMatching(/\/logs.*containerd image store.*volume/) as string;
    await expect.poll(agent.problems).toEqual([advice]);
    expect(agent.registry.losses).toMatchObject([
      { cause: 'unreadable', labels: { container: 'app' }, detail: advice },
    ]);
  });

  test('that vanished while the agent was down give their unfinished record, and are forgotten', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    put(app.upper, 'logs/app.log', 'first\nsecond\n more\n');
    const pipeline = await pipelineTo('t', { paths: ['/logs/*'] }, { multiline: { start: '^\\S', timeout: '1m' } });
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['first']);
    await agent.kill();
    engine.remove(app);
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['first', 'second\n more']);
    expect(agent.registry.records[1]?.labels).toEqual(agent.registry.records[0]?.labels);
    await expect.poll(agent.remembered).toEqual([]);
  });
});

describe('a link in a container', () => {
  async function withLayer() {
    const host = await temporaryHost();
    put(host, 'secret/app.log', 'of the host');
    put(host, 'layer/logs/app.log', 'own');
    const files = new ContainerFiles(host);
    await files.update({ layers: ['/layer'], process: undefined, mounts: [] });
    const read = async (at: string): Promise<string> => {
      const handle = await files.open(at);
      return handle.readFile('utf8').finally(() => handle.close());
    };
    return { host, layer: path.join(host, 'layer'), files, read };
  }

  test('is resolved in the container', async () => {
    const { host, layer, read } = await withLayer();
    const targets = [`${host}/secret`, '/secret', '../secret', '../../../../secret', `/proc/self/root${host}/secret`];
    for (const [index, target] of targets.entries()) {
      symlinkSync(target, `${layer}/directory-${index}`);
      symlinkSync(`${target}/app.log`, `${layer}/file-${index}`);
      await expect(read(`/directory-${index}/app.log`)).rejects.toMatchObject({ code: 'ENOENT' });
      await expect(read(`/file-${index}`)).rejects.toMatchObject({ code: 'ENOENT' });
    }
    symlinkSync('../../../logs/app.log', `${layer}/above`);
    expect(await read('/above')).toBe('own');
    symlinkSync('loop', `${layer}/loop`);
    await expect(read('/loop')).rejects.toMatchObject({ code: 'ELOOP' });
  });

  test('that replaces a directory while a file is opened does not lead to the host', async () => {
    const { host, layer, read } = await withLayer();
    symlinkSync(`${host}/secret`, `${layer}/other`);
    const swap = (): void => {
      for (const [from, to] of [
        ['logs', 'aside'],
        ['other', 'logs'],
        ['aside', 'other'],
      ])
        renameSync(`${layer}/${from}`, `${layer}/${to}`);
    };
    const seen = new Set<string>();
    // The swap falls between different steps of the call.
    for (let round = 0; round < rounds(60, 2000); round++) {
      const result = read('/logs/app.log').catch(() => 'refused');
      for (let turn = 0; turn < round % 30; turn++) await new Promise(setImmediate);
      swap();
      seen.add(await result);
      swap();
    }
    expect(seen).not.toContain('of the host');
    expect(await read('/logs/app.log')).toBe('own');
  });

  test("that has taken the place of a mount's source is not followed", async () => {
    const { host, files, read } = await withLayer();
    symlinkSync(`${host}/secret`, `${host}/source`);
    const mounts = [{ source: '/source', destination: '/mounted', isOfHost: true }];
    await files.update({ layers: ['/layer'], process: undefined, mounts });
    await expect(read('/mounted/app.log')).rejects.toThrow("only through the container's process");
  });
});
