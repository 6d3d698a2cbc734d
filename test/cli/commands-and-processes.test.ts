/** The other commands, wrong usage and help; and how commands end that run as processes of their own. */
import { appendFile, open, readFile } from 'node:fs/promises';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { exitOf, startProcess } from './command-runner.js';
import { lines, ServedCommands } from './served-commands.js';
import { packageVersion } from '../support/package-version.js';
import { eventually } from '../support/patience.js';
import { isSoak } from '../support/rounds.js';
import { needsLinux } from '../support/linux.js';

const server = new ServedCommands();
const { run, file, raw } = server;

describe('commands', () => {
  test('streams: create, list, describe, update, delete', async () => {
    expect(
      (await run(['stream', 'create', 'web/a', '--retention-age', '7d', '--retention-bytes', '1GiB'])).text,
    ).toMatch(/^created stream web\/a/);
    const again = await run(['stream', 'create', 'web/a']);
    expect([again.code, again.errors]).toEqual([1, expect.stringMatching(/STREAM_ALREADY_EXISTS/)]);
    expect((await run(['stream', 'create', 'web/a', '--if-not-exists'])).code).toBe(0);
    const described = JSON.parse((await run(['stream', 'describe', 'web/a', '--output', 'json'])).text) as object;
    expect(described).toMatchObject({
      name: 'web/a',
      retention_age_ms: 604_800_000,
      retention_bytes: 2 ** 30,
      next_seq: 0,
    });
    expect((await run(['stream', 'update', 'web/a', '--fencing-token', 't', '--retention-age', '0'])).text).toMatch(
      /retention age +no limit\nretention bytes +1\.0 GiB\n/,
    );
    expect((await run(['stream', 'update', 'web/a', '--retention-bytes', '0'])).text).toMatch(
      /retention age +for ever\n/,
    );
    expect((await run(['append', 'web/a', '-'], { stdin: 'x' })).errors).toMatch(/FENCING_TOKEN_MISMATCH/);
    expect((await run(['append', 'web/a', '-', '--fencing-token', 't'], { stdin: 'x' })).code).toBe(0);
    expect((await run(['stream', 'list', 'web/'])).text).toMatch(/^NAME .*\nweb\/a /);
    expect((await run(['stream', 'delete', 'web/a'])).text).toBe('deleted stream web/a with 1 record\n');
    expect((await run(['stream', 'list', 'web/'])).errors).toBe('no streams with names that begin with "web/"\n');
    const withToken = await run(['stream', 'list', 'web/'], { env: { LOGBOOM_TOKEN: 'any' } });
    expect(withToken.errors).toBe('no streams with names that begin with "web/" that this token may see\n');
    expect((await run(['append', 'web/a', '-', '--no-create'], { stdin: 'x' })).errors).toMatch(/STREAM_NOT_FOUND/);
  });

  test('a change of retention says what it deletes; a dry run and an ambiguous unit change nothing', async () => {
    await run(['append', 'kept', '-'], { stdin: 'a\nb\nc\n' });
    const update = (...flags: string[]): ReturnType<typeof run> => run(['stream', 'update', 'kept', ...flags]);
    const months = await update('--retention-age', '6M');
    expect([months.code, months.errors]).toEqual([2, expect.stringContaining('M may be minutes or months')]);
    // One byte too many costs the whole batch.
    const { storedBytes } = await server.client.streams.get('kept');
    expect((await update('--retention-bytes', String(storedBytes - 1), '--dry-run')).text).toContain(
      'would delete about 3 of 3 records',
    );

    const [last] = await server.client.readPage('kept', { last: 1 });
    const firstMs = last?.appendTimeMs ?? 0;
    await eventually(() => expect(Date.now()).toBeGreaterThan(firstMs + 1));
    await run(['append', 'kept', '-'], { stdin: 'd\ne\n' });
    onTestFinished(() => void vi.useRealTimers());
    vi.useFakeTimers({ toFake: ['Date'], now: firstMs + 1001 });
    const some = await update('--retention-age', '1s', '--dry-run');
    const json = await update('--retention-age', '1s', '--dry-run', '--output', 'json');
    vi.useRealTimers();
    expect(JSON.parse(json.text)).toMatchObject({
      dry_run: true,
      retention_deletes: { records: 3, is_estimate: false },
    });
    expect(some.text).toContain('would delete 3 of 5 records of kept: those appended before');
    expect(await server.client.streams.get('kept')).toMatchObject({ retentionAgeMs: 0, retentionBytes: 0 });

    expect((await update('--retention-age', '2w')).errors).toBe(
      'retention will delete none of 5 records of kept now\n',
    );
    expect((await update('--retention-bytes', '1')).errors).toMatch(/^retention will delete about 5 of 5 records/);
  });

  test('an empty result says which instant was used', async () => {
    await run(['append', 'timed', '-'], { stdin: 'a\n' });
    const future = await run(['read', 'timed', '--since', '@4102444800', '--output', 'raw']);
    expect([future.text, future.errors]).toEqual([
      '',
      'no records appended at or after 2100-01-01T00:00:00.000Z (--since)\n',
    ]);
    const past = await run(['read', 'timed', '--until', '2020-01-01', '--output', 'raw']);
    expect([past.text, past.errors]).toEqual(['', 'no records appended before 2020-01-01T00:00:00.000Z (--until)\n']);
    const found = await run(['read', 'timed', '--since', 'yesterday', '--output', 'raw']);
    expect([found.text, found.errors]).toEqual(['a\n', '']);
  });

  test('context: around a record, in the stream and among those of its producer', async () => {
    const one = await server.client.streams
      .create('ctx')
      .then(() => server.client.appender('ctx', { producer: { id: 'one' } }));
    const two = await server.client.appender('ctx', { producer: { id: 'two' } });
    for (let index = 0; index < 6; index += 1) {
      await one.append(`one ${index}`);
      await two.append(`two ${index}`);
    }
    const near = (await run(['context', 'ctx', '4', '-B', '1', '-A', '1'])).text.replace(/ \d{4}-\S+/g, '');
    expect(near).toBe('  3 two 1\n> 4 one 2\n  5 two 2\n');
    const same = await run(['context', 'ctx', '4', '-B', '9', '-A', '1', '--same-producer', '--output', 'raw']);
    expect(same.text).toBe('one 0\none 1\none 2\none 3\n');
    const json = (await run(['context', 'ctx', '4', '-B', '0', '-A', '0', '--output', 'json'])).text.split('\n');
    expect(JSON.parse(json[1]!)).toMatchObject({
      before_count: 0,
      after_count: 0,
      more_before: true,
      more_after: true,
    });
    expect((await run(['context', 'ctx', '400'])).code).toBe(1);
  });

  test('context says when not all of it fits into one answer', async () => {
    const long = Buffer.alloc(900_000, 'abc ').toString();
    await run(['append', 'wide', '-', '--codec', 'none'], { stdin: `${long}\n`.repeat(9) });
    const { code, errors } = await run(['context', 'wide', '4', '--output', 'raw']);
    expect([code, errors]).toEqual([0, expect.stringMatching(/^only \d before it and \d after it: more would exceed/)]);
    expect((await run(['context', 'wide', '4', '-B', '1', '-A', '0', '--output', 'raw'])).errors).toBe('');
  });

  test('status and partitions', async () => {
    const { text } = await run(['status', '--verbose']);
    expect(text).toMatch(/^node 1 \(node-1\) ok\n/m);
    expect(text).toMatch(/PERSISTED +APPLIED +COMMIT +DURABLE +LAG/);
    const json = JSON.parse((await run(['status', '--output', 'json'])).text) as {
      partitions: object[];
      nodes: object[];
    };
    expect(json.nodes).toHaveLength(1);
    // Eight for streams, and the metadata.
    expect(json.partitions).toHaveLength(9);
    expect((await run(['partition', 'list', '--output', 'json'])).text.split('\n')).toHaveLength(10);
    expect((await run(['partition', 'verify', '--all'])).text.match(/: ok, /g)).toHaveLength(9);
    const missing = await run(['partition', 'verify', '99']);
    expect([missing.code, missing.errors]).toEqual([1, expect.stringMatching(/PARTITION_NOT_FOUND/)]);
  });

  test.each([
    [['reads']],
    [['read']],
    [['read', 's', '--limit', '0']],
    [['read', 's', '--limit', 'x']],
    [['read', 's', '--from', '1', '--last', '2']],
    [['read', 's', '--since', '2026-02-31']],
    [['read', 's', '--output', 'xml']],
    [['append', 's', '-', '-']],
    [['append', 's', '-', '--follow']],
    [['context', 's', 'x']],
    [['stream', 'update', 's']],
    [['stream', 'frob']],
    [['partition', 'verify']],
    [['status', '--address', 'host:no-port']],
    [['append', 's', 'x.log', '--producer', '']],
    [['dev', '--prot', '1']],
    [['server', '--config', '/no/such/file']],
    [['server', '--port', 'x']],
    [[]],
  ])('wrong usage: %j', async (args) => {
    const result = await run(args);
    expect([result.code, result.text]).toEqual([2, '']);
    // What is wrong, and one line with what to do next; or the help text.
    if (args.length > 0) expect(result.errors).toMatch(/^error: [^\n]+\n(See|Start) [^\n]+\n$/);
  });

  test.each([
    [['read', 's', '--limit', '0'], '--limit <n>: "0" is not valid: it must be at least 1'],
    [['read', 's', '--since', 'noon'], '--since <time>: "noon" is not valid: it is not a time: give ISO 8601'],
    [['read', 's', '--output', 'xml'], '--output <format>: "xml" is not valid: it must be one of text, json, raw\n'],
    [['context', 's', 'x'], '<seq>: "x" is not valid: it is not a whole number\nSee `logboom context --help`.\n'],
    [['logs', 's'], 'unknown command logs; did you mean read?\n'],
    [
      ['describe', 's'],
      'unknown command describe; did you mean topic describe or stream describe or group describe or export describe?\n',
    ],
    [['read', 's', '-o', 'json', '-f', '-r'], '"reason":"USAGE"'],
    [['reed', 's'], 'unknown command reed; did you mean read?\nSee `logboom --help`.\n'],
    [
      ['status', '--address', 'http://a:1'],
      'an address is the HOST:PORT of the gRPC listener, not "http://a:1": leave "http://" out\n',
    ],
    [['stream', 'update', 's'], 'See `logboom stream update --help`.\n'],
    [['server', '--config', '/no/file'], '--config, LOGBOOM_CONFIG: there is no such file: /no/file\n'],
  ])('%j is told what is wrong and where the help is', async (args, expected) => {
    expect((await run(args)).errors).toContain(expected);
  });

  test('dev joins a cluster: what it sets for a node alone is no contradiction then', async () => {
    // Refused for the one thing that is wrong with it, before it waits for a cluster that is not there.
    const { code, errors } = await run(['dev', '--join', '127.0.0.1:1', '--http-host', '0.0.0.0']);
    expect([code, errors]).toEqual([2, expect.stringMatching(/^error: HTTP would listen on 0\.0\.0\.0/)]);
  });

  test("dev reads --config, whose settings win over dev's own", async () => {
    // The values are wrong, so that no node starts.
    const config = await file('dev.yaml', 'trim: { mode: nonsense }\nlog: { level: loud }\n');
    const { code, errors } = await run(['dev', '--config', config, '--port', 'x']);
    expect([code, errors]).toEqual([2, expect.stringMatching(/(?=[^]*trim\.mode: "nonsense")[^]*log\.level: "loud"/)]);
  });

  test.each([
    ['cluster.nodes', 'nodeId: 2\ncluster: { nodes: ["1@127.0.0.1:1", "2@127.0.0.1:24902", "3@127.0.0.1:3"] }'],
    ['cluster.join', 'nodeId: 2\ncluster: { join: ["127.0.0.1:1"] }'],
    ['nodeId', 'nodeId: 2'],
  ])('dev refuses a file with %s, and points to server', async (name, text) => {
    const { code, errors } = await run(['dev', '--config', await file('member.yaml', text), '--port', '24900']);
    expect([code, errors]).toEqual([2, expect.stringContaining(`${name} is for a cluster: use \`logboom server`)]);
  });

  test('LOGBOOM_OUTPUT holds for results and for errors, and has to be a format', async () => {
    const env = { LOGBOOM_OUTPUT: 'json' };
    expect(JSON.parse((await run(['status'], { env })).text)).toMatchObject({ answered_by: 1 });
    const wrong = await run(['read', 's', '--limit', '0'], { env });
    expect([wrong.code, JSON.parse(wrong.errors)]).toMatchObject([
      2,
      {
        error: {
          reason: 'USAGE',
          message: '--limit <n>: "0" is not valid: it must be at least 1',
          hint: 'See `logboom read --help`.',
        },
      },
    ]);
    const bogus = await run(['status'], { env: { LOGBOOM_OUTPUT: 'yaml' } });
    expect([bogus.code, bogus.errors]).toEqual([2, expect.stringMatching(/LOGBOOM_OUTPUT: "yaml" is not valid/)]);
  });

  test('an address without a server, and one of HTTP, are told from each other', async () => {
    const nobody = await run(['status', '--address', '127.0.0.1:1']);
    expect(nobody.errors).toMatch(/^error: no server answers: connect ECONNREFUSED 127.0.0.1:1 \(UNREACHABLE\)\nStart/);
    const http = await run(['status', '--address', server.node.addresses.http.replace('http://', '')]);
    expect([http.code, http.errors]).toEqual([
      1,
      expect.stringMatching(/Check that the address is a Logboom gRPC port/),
    ]);
  });

  test('every command has a help text with examples', async () => {
    const groups: Record<string, string[]> = {
      stream: ['create', 'list', 'describe', 'update', 'delete'],
      partition: ['list', 'verify'],
      snapshot: ['create', 'list'],
      trim: ['explain'],
    };
    const commands = ['dev', 'server', 'append', 'read', 'tail', 'context', 'status'].map((name) => [name]);
    for (const [group, names] of Object.entries(groups)) commands.push(...names.map((name) => [group, name]));
    commands.push(['stream'], ['partition'], ['snapshot'], ['trim'], []);
    for (const command of commands) {
      const { code, text } = await run([...command, '--help']);
      expect(code).toBe(0);
      // Fits a terminal of the usual width.
      expect(Math.max(...text.split('\n').map((line) => line.length)), command.join(' ')).toBeLessThanOrEqual(80);
      expect(text, command.join(' ')).toMatch(/Examples:\n {2}(LOGBOOM|logboom|journalctl)/);
    }
    expect((await run(['--version'])).text).toBe(`${packageVersion}\n`);
    expect((await run(['status'])).text).toContain(packageVersion);
  });

  test('short forms: ls, rm, -o, -n and -f', async () => {
    await run(['append', 'habit'], { stdin: 'a\nb\nc\n' });
    expect((await run(['read', 'habit', '-n', '2', '-o', 'raw'])).text).toBe('b\nc\n');
    expect((await run(['tail', '-f', 'habit', '-n1', '--limit', '1', '-oraw'])).text).toBe('c\n');
    let shown = '';
    const following = run(['read', 'habit', '-f', '--limit', '4', '-o', 'raw'], {
      onOutput: (text) => (shown += text),
    });
    await expect.poll(() => shown).toBe('a\nb\nc\n');
    await run(['append', 'habit'], { stdin: 'd\n' });
    expect((await following).text).toBe('a\nb\nc\nd\n');
    expect((await run(['ls', 'habit'])).text).toMatch(/^habit /m);
    expect((await run(['rm', 'habit'])).code).toBe(0);
    expect((await run(['ls', 'habit'])).text).toBe('');
  });

  test('a mistyped stream gets a suggestion, and keeps its reason and facts', async () => {
    await run(['stream', 'create', 'payments']);
    for (const command of [['read'], ['tail'], ['stream', 'describe']])
      expect((await run([...command, 'paymnets'])).errors).toMatch(/STREAM_NOT_FOUND\)\nDid you mean payments\?/);
    expect(JSON.parse((await run(['read', 'paymnets', '-o', 'json'])).errors)).toMatchObject({
      error: { reason: 'STREAM_NOT_FOUND', facts: { stream: 'paymnets' } },
    });
    expect((await run(['read', 'nothing-like-it'])).errors).not.toContain('Did you mean');
  });

  test('on a terminal tables fit 80 columns, and the CR of a line end is not shown', async () => {
    await run(['append', 'windows/iis.log'], { stdin: 'a\rb\r\n' });
    const options = { terminal: true, env: { NO_COLOR: '1' } };
    expect((await run(['read', 'windows/iis.log'], options)).text).toMatch(/Z a\\rb\n$/);
    expect((await run(['read', 'windows/iis.log'])).text).toMatch(/Z a\rb\r\n$/);
    for (const command of [['ls'], ['partition', 'list'], ['cluster', 'status']]) {
      const { text } = await run(command, options);
      expect(text).toMatch(/PARTITION|STREAMS/);
      expect(text.split('\n').filter((line) => line.length > 80 && line.includes('  '))).toEqual([]);
    }
  });

  test.each([
    ['st', ['status', 'stream']],
    ['stream de', ['describe', 'delete-records', 'delete']],
    ['stream ls --out', ['--output']],
    ['read s -o ', ['text', 'json', 'raw']],
    ['read s --output=j', ['--output=json']],
    ['completion z', ['zsh']],
    ['read -n 5 tab:', ['tab:1']],
    ['append tab:1 ', []],
  ])('completion of %j', async (line, expected) => {
    await run(['stream', 'create', 'tab:1', '--if-not-exists']);
    expect((await run(['__complete', '--', ...line.split(' ')])).text.split('\n').slice(0, -1)).toEqual(expected);
  });

  test('the script for bash passes whole words on, and answers with the part that bash replaces', async () => {
    const script = `${(await run(['completion', 'bash'])).text}
      logboom() { [[ "$*" == '__complete -- read tab:' ]] && echo tab:1; }
      COMP_LINE='logboom read tab: -f' COMP_POINT=17 _logboom logboom '' :
      echo "\${COMPREPLY[@]}"`;
    expect(spawnSync('bash', ['-c', script], { encoding: 'utf8' }).stdout).toBe('1\n');
  });

  test('errors as JSON', async () => {
    const { code, errors } = await run(['read', 'nowhere', '--output', 'json']);
    expect([code, JSON.parse(errors)]).toMatchObject([1, { error: { reason: 'STREAM_NOT_FOUND' } }]);
  });
});

describe('processes', () => {
  test('a command that waits to try a store again comes to its end, and says what is wrong', async () => {
    // Nobody listens there.
    const repository = 's3://bucket/prefix?endpoint=http://127.0.0.1:1&path-style=true';
    const credentials = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b', AWS_EC2_METADATA_DISABLED: 'true' };
    const { code, errors } = await exitOf(
      startProcess(['snapshot', 'verify', '--repository', repository], credentials),
    );
    expect(errors).toContain('ECONNREFUSED');
    expect(code).toBe(1);
  });

  // A terminal sends Ctrl-C to the command and to npx, which passes it on.
  test('an interrupt that arrives twice, as under npx, ends a following append in good order', async () => {
    await server.client.streams.create('twice');
    const log = await file('twice.log', lines(10));
    const child = startProcess(['append', 'twice', log, '--follow'], server.env);
    onTestFinished(() => void child.kill('SIGKILL'));
    const exited = exitOf(child);
    await eventually(async () => expect((await server.client.streams.get('twice')).nextSeq).toBe(10));
    child.kill('SIGINT');
    child.kill('SIGINT');
    expect(await exited).toEqual({ code: 0, signal: null, errors: '' });
  });

  test('an append with a producer that is killed again and again ends with every line once', async () => {
    const content = lines(400_000);
    const log = await file('killed.log', content);
    const env = server.env;
    const nextSeq = async (): Promise<number> => (await server.client.streams.get('killed')).nextSeq;
    await server.client.streams.create('killed');
    let kills = 0;
    for (;;) {
      const child = startProcess(['append', 'killed', log, '--producer', 'p', '--output', 'json'], env);
      onTestFinished(() => void child.kill('SIGKILL'));
      const exited = exitOf(child);
      const before = await nextSeq();
      let done = false;
      void exited.then(() => (done = true));
      while (!done && kills < 5 && (await nextSeq()) === before) await new Promise((resolve) => setTimeout(resolve, 2));
      if (!done && kills < 5) {
        child.kill('SIGKILL');
        kills += 1;
        await exited;
        continue;
      }
      const { code, errors } = await exited;
      expect([code, errors]).toEqual([0, '']);
      break;
    }
    expect((await raw('killed')).equals(Buffer.from(content))).toBe(true);
  });

  // Memory as the kernel counts it, where it tells.
  test.runIf(isSoak)('a large file is appended in bounded memory', async (context) => {
    needsLinux(context, 'the memory of a process in /proc');
    const part = Buffer.from(lines(300_000, 'a line of a file that is larger than what a process may hold: '));
    const log = await file('large.log', part);
    for (let copy = 1; copy < 16; copy += 1) await appendFile(log, part);
    const child = startProcess(['append', 'large', log, '--output', 'json'], server.env);
    onTestFinished(() => void child.kill('SIGKILL'));
    const output: Buffer[] = [];
    child.stdout!.on('data', (chunk: Buffer) => output.push(chunk));
    let peakKib = 0;
    const poll = setInterval(() => {
      readFile(`/proc/${child.pid}/status`, 'utf8').then(
        (status) => (peakKib = Math.max(peakKib, Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0))),
        () => {},
      );
    }, 20);
    const { code, errors } = await exitOf(child);
    clearInterval(poll);
    expect([code, errors]).toEqual([0, '']);
    expect(JSON.parse(Buffer.concat(output).toString())).toMatchObject({
      records: 4_800_000,
      first_seq: 0,
      last_seq: 4_799_999,
    });
    // Less than the file has.
    expect(part.length * 16).toBeGreaterThan(300 * 2 ** 20);
    expect(peakKib).toBeGreaterThan(0);
    expect(peakKib).toBeLessThan(300 * 1024);
  });

  test('read: an interrupt is a failure, so that nobody takes a part for the whole', async () => {
    await run(['append', 'interrupted', await file('interrupted.log', lines(20_000))]);
    const controller = new AbortController();
    const { code, errors } = await run(['read', 'interrupted', '--output', 'raw'], {
      signal: controller.signal,
      onOutput: () => controller.abort(new Error('SIGINT')),
    });
    expect([code, errors]).toEqual([1, expect.stringMatching(/^error: interrupted: .*\(INTERRUPTED\)\n$/)]);
  });

  // A device on which there is never any room.
  test.for(['read full', 'tail full', 'read full --limit 1'])(
    'an output that cannot be written is a failure: %s',
    async (command, context) => {
      needsLinux(context, '/dev/full');
      await run(['append', 'full', await file('full.log', lines(20_000))]);
      const full = await open('/dev/full', 'w');
      onTestFinished(() => full.close());
      const child = startProcess(command.split(' '), server.env, full.fd);
      onTestFinished(() => void child.kill('SIGKILL'));
      const { code, errors } = await exitOf(child);
      expect([code, errors]).toEqual([1, expect.stringMatching(/^error: ENOSPC.*\(ENOSPC\)\n$/)]);
    },
  );

  test('a command that reads no input leaves standard input blocking', async (context) => {
    needsLinux(context, 'the flags of descriptors in /proc');
    await run(['append', 'blocking'], { stdin: 'a\n' });
    const child = startProcess(['tail', 'blocking'], server.env);
    onTestFinished(() => void child.kill('SIGKILL'));
    await once(child.stdout!, 'data');
    const [, flags = ''] = /^flags:\s+(\d+)/m.exec(await readFile(`/proc/${child.pid}/fdinfo/0`, 'utf8')) ?? [];
    expect(Number.parseInt(flags, 8) & (constants.O_NONBLOCK | constants.O_RDWR)).toBe(constants.O_RDWR);
  });

  test('a reader that goes away ends the command quietly', async () => {
    await run(['append', 'piped-away', await file('away.log', lines(50_000))]);
    const child = startProcess(['read', 'piped-away'], server.env);
    const exited = exitOf(child);
    child.stdout!.once('data', () => child.stdout!.destroy());
    expect(await exited).toEqual({ code: 0, signal: null, errors: '' });
  });
});
