import { appendFileSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { describe, expect, test, vi } from 'vitest';
import { encodeOrigin, withOrigin } from '../../../../src/collect/agent/containers/origin.js';
import { dockerLine } from './mock-engine.js';
import { pipelineTo, withEngine } from './test-agent.js';

const never = 3_600_000;

describe("Docker containers' output", () => {
  test('is routed by the first pipeline that selects it, and no value of the environment shows anywhere', async () => {
    const { engine, agent } = await withEngine(never);
    const web = engine.run('web', { env: ['log_type=nginx', 'PASSWORD=hunter2'] });
    engine.print(web, 'GET /');
    await agent.start(
      await pipelineTo('nginx', { include: { env: { log_type: 'nginx' } } }),
      await pipelineTo('rest', { exclude: { env: { logs: 'off' }, labels: { quiet: '*' } } }),
    );
    engine.print(engine.run('off', { env: ['logs=off'] }), 'excluded');
    engine.print(engine.run('quiet', { labels: { quiet: '' } }), 'excluded');
    engine.print(engine.run('db', { env: ['log_type=nginx2'] }), 'ready');

    await expect.poll(agent.routed).toEqual(['nginx GET /', 'rest ready']);
    const { records, sources, checkpoints, losses } = agent.registry;
    expect(records.find(({ topic }) => topic === 'nginx')?.labels).toEqual({
      host: 'h',
      container: 'web',
      container_id: web.id.slice(0, 12),
      image: 'app:1',
      stream: 'stdout',
    });
    const stored = [...checkpoints.values()].flatMap(({ checkpoint }) => [...checkpoint.values()].map(String));
    expect(JSON.stringify([agent.logged, sources.map((source) => source.status()), stored])).not.toContain('hunter2');
    expect(losses).toEqual([]);
  });

  test('of a container that is removed after one short line is sent when the server is back (report 8)', async () => {
    const { engine, agent } = await withEngine(never);
    await agent.start(await pipelineTo('all'));
    await agent.registry.pause();
    const job = engine.run('job');
    engine.print(job, 'x');
    await expect.poll(agent.unreadBytes).toBeGreaterThan(0);
    appendFileSync(job.log, dockerLine('no line feed'));
    engine.remove(job);
    await agent.collector.apply([await pipelineTo('all')]);
    agent.registry.resume();

    await expect.poll(agent.texts).toEqual(['x', 'no line feed']);
    await expect.poll(() => agent.registry.sources.map(({ id }) => id)).toEqual(['containers:docker']);
    expect([agent.remembered(), agent.registry.losses]).toEqual([[], []]);
  });

  test('that was gone before it could be opened is in the ledger, unless no pipeline wants it', async () => {
    const { engine, agent } = await withEngine(never);
    await agent.start(await pipelineTo('all', { exclude: { names: ['unwanted'] } }));
    engine.remove(engine.run('unwanted'));
    engine.remove(engine.create('never-started'));
    engine.remove(engine.run('flash'));
    await expect
      .poll(() => agent.registry.losses)
      .toMatchObject([{ cause: 'deleted', labels: { container: 'flash' } }]);
  });

  test('of a stopped container is read to its last piece, and goes on after a restart under the same labels', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    appendFileSync(app.log, dockerLine('from a terminal\r\n') + dockerLine('prompt> '));
    engine.stop(app);
    const pipeline = await pipelineTo('all');
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['from a terminal', 'prompt> ']);

    await agent.kill();
    app.name = 'renamed';
    engine.start(app);
    engine.print(app, 'again');
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['from a terminal', 'prompt> ', 'again']);
    expect(agent.registry.records.map(({ labels }) => labels['container'])).toEqual(['app', 'app', 'app']);
  });

  test('is joined per output, across compressed rotations and a kill (reports 9, 21, 22)', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    const pipeline = await pipelineTo('all');
    await agent.start(pipeline);
    appendFileSync(app.log, dockerLine('one ') + dockerLine('error\n', 'stderr'));
    await expect.poll(agent.texts).toEqual(['error']);
    await agent.kill();

    appendFileSync(app.log, dockerLine('two '));
    writeFileSync(`${app.log}.2.gz`, gzipSync(readFileSync(app.log)));
    rmSync(app.log);
    writeFileSync(`${app.log}.1.gz`, gzipSync(dockerLine('three ')));
    utimesSync(`${app.log}.2.gz`, 1000, 1000);
    writeFileSync(app.log, dockerLine('four\n') + dockerLine('five '));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['error', 'one two three four']);

    renameSync(app.log, `${app.log}.1`);
    engine.print(app, 'six');
    await expect.poll(agent.texts).toEqual(['error', 'one two three four', 'five six']);
    expect(agent.registry.records.map(({ labels }) => labels['stream'])).toEqual(['stderr', 'stdout', 'stdout']);
    expect(agent.registry.losses).toEqual([]);
  });

  test('may begin within a line if it has rotated before it is first read, so a mask withholds that', async () => {
    const { engine, agent } = await withEngine();
    const [old, young] = [engine.run('old'), engine.run('young')];
    writeFileSync(`${old.log}.1`, dockerLine('nter2\n') + dockerLine('one\n'));
    utimesSync(`${old.log}.1`, 1000, 1000);
    engine.print(old, 'two');
    engine.print(young, 'first');
    await agent.start(await pipelineTo('all', 'all', { mask: 'password=\\S+' }));
    await expect.poll(() => agent.texts().toSorted()).toEqual(['first', 'one', 'two']);
    expect(agent.registry.losses).toMatchObject([{ cause: 'withheld', bytes: 5 }]);
  });

  test('stays in order when the open file is compressed before the server has answered', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    writeFileSync(`${app.log}.1.gz`, gzipSync(dockerLine('1\n')));
    utimesSync(`${app.log}.1.gz`, 1000, 1000);
    engine.print(app, '2');
    await agent.registry.pause();
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.unreadBytes).toBeGreaterThan(0);
    renameSync(`${app.log}.1.gz`, `${app.log}.2.gz`);
    writeFileSync(`${app.log}.1.gz`, gzipSync(readFileSync(app.log)));
    rmSync(app.log);
    engine.print(app, '3');
    agent.registry.resume();
    await expect.poll(agent.texts).toEqual(['1', '2', '3']);
  });

  test('in another log driver is a problem, and in the ledger once', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app', { driver: 'journald' });
    await agent.start(await pipelineTo('all'));
    engine.stop(app);
    engine.print(engine.run('other'), 'line');
    await expect.poll(agent.texts).toEqual(['line']);
    expect(agent.collector.problems()).toEqual([expect.stringMatching(/^container app: .*journald.*json-file/)]);
    expect(agent.registry.losses).toMatchObject([{ cause: 'unreadable', labels: { container: 'app' } }]);
  });

  test('is found without events by the list, and again after the engine was away', async () => {
    const { engine, agent } = await withEngine();
    await engine.close();
    await agent.start(await pipelineTo('all'));
    expect(agent.collector.problems()).toEqual([expect.stringContaining(engine.socket)]);
    await engine.listen();
    await expect.poll(() => agent.collector.problems()).toEqual([]);

    engine.isSilent = true;
    const app = engine.run('app');
    engine.print(app, 'listed');
    await expect.poll(agent.texts).toEqual(['listed']);
    engine.remove(app);
    await expect.poll(agent.remembered).toEqual([]);

    engine.isSilent = false;
    await engine.close();
    engine.remove(engine.run('unseen'));
    await engine.listen();
    await expect.poll(() => agent.registry.losses).toMatchObject([{ labels: { container: 'unseen' } }]);
  });

  test('that cannot be inspected does not interrupt the events, and is in the ledger when it goes', async () => {
    const { engine, agent } = await withEngine(10);
    await agent.start(await pipelineTo('all'));
    const broken = engine.run('broken', { isBroken: true });
    await expect.poll(() => agent.collector.problems()).toEqual([expect.stringContaining(broken.id)]);
    const { lists } = engine;
    await expect.poll(() => engine.lists).toBeGreaterThan(lists + 1);
    expect(engine.subscriptions).toBe(1);
    engine.remove(broken);
    await expect.poll(() => agent.collector.problems()).toEqual([]);
    await expect.poll(() => agent.registry.losses).toMatchObject([{ labels: { container: 'broken' } }]);
  });

  test('is not taken from another file that a checkpoint names', async () => {
    const { host, engine, agent } = await withEngine();
    const app = engine.run('app');
    writeFileSync(`${host}/private`, 'private\n');
    const origin = encodeOrigin({ labels: {}, path: `${host}/private`, format: 'plain', restart: -1 });
    const checkpoint = withOrigin(new Map(), origin);
    agent.registry.checkpoints.set(`container:docker:${app.id}`, { topic: 'all', checkpoint });
    engine.print(app, 'own');
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.texts).toEqual(['own']);
  });

  test('of containers that vanished while the agent was down is settled and forgotten', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    appendFileSync(app.log, dockerLine('whole\n') + dockerLine('half'));
    const pipeline = await pipelineTo('all');
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['whole']);
    await expect.poll(() => agent.registry.checkpoints.size).toBe(2);
    await agent.kill();
    engine.remove(app);
    engine.remove(engine.run('meanwhile'));
    const removedAtMs = Date.now();
    await expect.poll(() => Date.now()).toBeGreaterThan(removedAtMs + 1);

    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['whole', 'half']);
    expect(agent.registry.records[1]?.labels).toEqual(agent.registry.records[0]?.labels);
    const lost = (): unknown[] => [...new Set(agent.registry.losses.map(({ labels }) => labels['container']))].sort();
    await expect.poll(lost).toEqual(['app', 'meanwhile']);
    await expect.poll(agent.remembered).toEqual([]);
  });

  test('goes on where it was when a reload moves it to another topic, and after records were not stored', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    engine.print(app, '1');
    await agent.start(await pipelineTo('a'));
    await expect.poll(agent.routed).toEqual(['a 1']);
    await agent.collector.apply([await pipelineTo('b')]);
    agent.registry.stopAcknowledging();
    engine.print(app, '2');
    await expect.poll(agent.routed).toEqual(['a 1', 'b 2']);
    await agent.registry.rewind();
    engine.print(app, '3');
    await expect.poll(agent.routed).toEqual(['a 1', 'b 2', 'b 3']);
    expect(agent.registry.errors).toEqual([]);
  });

  test('is refused to a pipeline that the agent does not allow it', async () => {
    const { engine, agent } = await withEngine();
    engine.print(engine.run('app'), 'line');
    const failures = await agent.start(
      await pipelineTo('central', 'all', { mayRead: () => false }),
      await pipelineTo('own'),
    );
    expect([...failures].map(([name, { message }]) => [name, message])).toEqual([
      ['central', expect.stringContaining('container:stdout')],
    ]);
    await expect.poll(agent.routed).toEqual(['own line']);
  });
});

describe("Podman containers' output", () => {
  test("is read in the kubelet's format, to its last piece, and forgotten when the container is removed", async () => {
    const { engine, agent } = await withEngine(never);
    engine.isPodman = true;
    await agent.start(await pipelineTo('all'));
    const app = engine.run('app');
    const pieces = ['stdout P one ', 'stderr F error', 'stdout F two', 'stdout P prompt> '];
    appendFileSync(app.log, pieces.map((piece) => `2025-01-01T01:00:00.123456789+01:00 ${piece}\n`).join(''));
    engine.stop(app);
    await expect.poll(agent.texts).toEqual(['error', 'one two', 'prompt> ']);
    expect(agent.problems()).toEqual([]);
    engine.remove(app);
    await expect.poll(agent.remembered).toEqual([]);
    expect(agent.registry.losses).toEqual([]);
  });

  test('of a container that came and went while the agent was down is in the ledger', async () => {
    const { engine, agent } = await withEngine();
    engine.isPodman = true;
    const pipeline = await pipelineTo('all');
    await agent.start(pipeline);
    await expect.poll(() => agent.registry.checkpoints.size).toBe(1);
    await agent.kill();
    engine.remove(engine.run('meanwhile'));
    const removedAtMs = Date.now();
    await expect.poll(() => Date.now()).toBeGreaterThan(removedAtMs + 1);
    await agent.start(pipeline);
    await expect.poll(() => agent.registry.losses).toMatchObject([{ labels: { container: 'meanwhile' } }]);
  });
});

describe('while the agent is down', () => {
  test.each([
    ['Docker truncates its only file', false, 'truncated'],
    ['Podman replaces the log', true, 'deleted'],
  ])('%s, and the ledger says so', async (_, isPodman, cause) => {
    const { engine, agent } = await withEngine();
    engine.isPodman = isPodman;
    const lineOf = (text: string): string =>
      isPodman ? `2025-01-01T00:00:00Z stdout F ${text}\n` : dockerLine(`${text}\n`);
    const { log } = engine.run('app');
    appendFileSync(log, lineOf('one'));
    const pipeline = await pipelineTo('all');
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['one']);
    await agent.kill();
    appendFileSync(log, lineOf('lost'));
    writeFileSync(isPodman ? `${log}.new` : log, lineOf('three'));
    if (isPodman) renameSync(`${log}.new`, log);
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['one', 'three']);
    expect(agent.registry.losses).toMatchObject([{ cause, labels: { container: 'app' } }]);
  });

  test('a container came and went, and the ledger names it, but none that was read to its end before', async () => {
    const { engine, agent } = await withEngine();
    const { registry } = agent;
    const pipelines = [await pipelineTo('jobs', { include: { names: ['job*'] } }), await pipelineTo('slow')];
    // The time up to which all containers are accounted for stands still while one has no checkpoint.
    const add = registry.add.bind(registry);
    const slow = vi.spyOn(registry, 'add').mockImplementation((source, topic) => {
      return topic === 'slow' ? { wake: () => {}, remove: () => source.close() } : add(source, topic);
    });
    await agent.start(...pipelines);
    await expect.poll(() => registry.checkpoints.size).toBe(1);
    engine.run('app');
    await expect.poll(() => slow.mock.calls.map(([, topic]) => topic)).toContain('slow');
    const job = engine.run('job-read');
    engine.print(job, 'line');
    await expect.poll(agent.texts).toEqual(['line']);
    engine.remove(job);
    await expect.poll(agent.remembered).toEqual([]);
    await registry.idle();
    await agent.kill();
    engine.remove(engine.run('job-missed'));
    const removedAtMs = Date.now();
    await expect.poll(() => Date.now()).toBeGreaterThan(removedAtMs + 1);

    await agent.start(...pipelines);
    await expect.poll(() => registry.losses.length).toBeGreaterThan(0);
    expect(registry.losses.map(({ labels }) => labels['container'])).toEqual(['job-missed']);
  });

  test('the health checks from before a stop make no entry in the ledger', async () => {
    const { engine, agent } = await withEngine();
    const app = engine.run('app');
    appendFileSync(app.log, dockerLine('one\n'));
    const pipeline = await pipelineTo('all');
    const notedMs = (): number =>
      Number(String(agent.registry.checkpoints.get('containers:docker')?.checkpoint.get('t')));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['one']);
    await agent.registry.idle();
    for (let count = 0; count < 256; count += 1) engine.checkHealth(app);
    const checkedAtMs = Date.now();
    await expect.poll(() => Date.now()).toBeGreaterThan(checkedAtMs + 3);
    agent.collector.interrupt();
    await agent.registry.idle();
    const stoppedMs = notedMs();
    expect(stoppedMs).toBeGreaterThan(checkedAtMs);
    await agent.kill();
    await expect.poll(() => Date.now()).toBeGreaterThan(stoppedMs);
    await agent.start(pipeline);
    await expect.poll(notedMs).toBeGreaterThan(stoppedMs);
    expect(agent.registry.losses).toEqual([]);
  });

  test('later events displace those of a container that came and went, and the ledger says so', async () => {
    const { engine, agent } = await withEngine();
    const pipeline = await pipelineTo('all');
    await agent.start(pipeline);
    await expect.poll(() => agent.registry.checkpoints.size).toBe(1);
    await agent.kill();
    engine.remove(engine.run('meanwhile'));
    const app = engine.run('app');
    for (let count = 0; count < 256; count += 1) engine.checkHealth(app);
    const checkedAtMs = Date.now();
    await expect.poll(() => Date.now()).toBeGreaterThan(checkedAtMs + 3);
    await agent.start(pipeline);
    const detail = expect.stringContaining('no longer has all events') as string;
    await expect.poll(() => agent.registry.losses).toMatchObject([{ cause: 'deleted', detail }]);
  });
});
