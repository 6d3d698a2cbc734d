import { beforeAll, describe, expect, test, vi } from 'vitest';
import type { CommandOptions, CommandResult } from '../command-runner.js';
import { lines, ServedCommands } from '../served-commands.js';
import { patienceMs } from '../../support/patience.js';

// Small pages, so that few records make many.
const server = new ServedCommands(['--partitions=2', '--query-hits=7']);
const { run } = server;

const noon = Date.parse('2026-01-31T12:00:00Z');
const at = (minute: number): bigint => BigInt(noon + minute * 60_000) * 1_000_000n;
const hostile = 'say "a\\b" `c`\n错误 \u001b[2J\u009b';

async function fill(topic: string, records: Parameters<typeof server.client.append>[1]): Promise<void> {
  await server.client.topics.create(topic, { ifNotExists: true });
  await server.client.append(topic, records);
}

beforeAll(async () => {
  const web = ['error: disk', 'all well', 'ERROR again', 'errors -x', 'status=503 took=2s'];
  await fill(
    'web',
    web.map((value, index) => ({ value, timestampNanos: at(index), labels: { 'host.name': `h${index % 2}` } })),
  );
  await fill('web-old', [
    { value: 'error in 1754', timestampNanos: -6795364578871345152n },
    { value: 'error in 2200', timestampNanos: 7258118400000000000n },
  ]);
  await fill('odd', [{ value: hostile, labels: { host: '\u001b]0;x\u0007' } }, Buffer.from('bad \xff byte', 'latin1')]);
  await fill('many', lines(30).trimEnd().split('\n'));
});

const linesOf = ({ text }: CommandResult): string[] => text.split('\n').slice(0, -1);
const search = async (...args: string[]): Promise<string[]> => linesOf(await run(['search', ...args]));
const jsonOf = (result: CommandResult): Record<string, unknown>[] =>
  linesOf(result).map((line) => JSON.parse(line) as Record<string, unknown>);

describe('search', () => {
  test('finds text behind escapes and in fields, unless it is told to look at bytes', async () => {
    const escaped = String.raw`{"é":"M\u00fcller"}`;
    await fill('shown', [escaped, { value: 'paid', attributes: { user: 'Müller' } }, 'Müller', 'other']);
    expect(await search('shown', '-iw', 'MÜLLER')).toEqual([escaped, 'paid', 'Müller']);
    expect(await search('shown', '-c', 'Müller')).toEqual(['3']);
    expect(await search('shown', '-v', 'Müller')).toEqual(['other']);
    expect(await search('shown', 'user=Müller')).toEqual(['paid']);
    expect(await search('shown', 'shown')).toEqual([]);
    for (const flags of [
      ['--line-bytes', 'Müller'],
      ['-x', 'Müller'],
      ['-E', '^M'],
    ])
      expect(await search('shown', ...flags)).toEqual(['Müller']);
    const places = (await search('shown', '-nA1', 'Müller')).map((line) => line.slice(7, 10));
    expect(places).toEqual([':0:', ':1:', ':2:', '-3-']);
    const [coloured] = await search('shown', 'Müller', '--color=always');
    expect(coloured!.replaceAll('\u001b', '').split(/(?:\[[\d;]+m)+/)).toEqual(['{"é":"', 'M\\u00fcller', '"}']);
    expect((await run(['search', 'shown', 'Müller', '--color=never'], { terminal: true })).text).toMatch(
      /\{user="?Müller"?\} paid/,
    );
    const token = jsonOf(await run(['search', 'many', 'line', '--line-bytes', '-m29', '-ojson'])).at(-1)![
      'next_page_token'
    ];
    expect(await search('many', 'line', '--page-token', String(token))).toHaveLength(1);
  });

  test('the CR of a CRLF is part of the line, as in grep', async () => {
    await fill('crlf', ['one x\r', 'two x']);
    expect(await search('crlf', '-w', 'x')).toEqual(['one x\r', 'two x']);
    expect(await search('crlf', '-E', 'x$')).toEqual(['two x']);
    expect(await search('crlf', '-x', 'one x')).toEqual([]);
    expect(await search('crlf', '-E', 'x\\r?$')).toEqual(['one x\r', 'two x']);
  });

  test.each([
    ['web error', ['error: disk', 'errors -x']],
    ['web -iw error', ['error: disk', 'ERROR again']],
    ['web -vie error -e took', ['all well']],
    ['web -E =5[[:digit:]]{2}\\>', ['status=503 took=2s']],
    ['web -e -x', ['errors -x']],
    ['web -- -x', ['errors -x']],
    ['web -irm2 error', ['errors -x', 'ERROR again']],
    ['web -i error --label host.name=h1', ['errors -x']],
    ['web r --label host.name=h1 --label host.name=h0', ['error: disk', 'errors -x']],
    ['web -i error --since 2026-01-31T12:02Z --until 2026-01-31T12:03Z', ['ERROR again']],
    ['web -ic error --since 2026-01-31T12:02Z --until 2026-01-31T12:03Z', ['1']],
    ['web,web-old -w error', ['web-old:error in 1754', 'web:error: disk', 'web-old:error in 2200']],
    ['many,web* -c error', ['many:0', 'web:2', 'web-old:2']],
    ['w?b -o raw disk', ['error: disk']],
    ['web -nta disk', [expect.stringMatching(/^web#0:0:2026-01-31T12:00:00.000Z \{.*host_name=h0.*\} error: disk$/)]],
  ])('%s', async (args, expected) => {
    expect(await search(...args.split(' '))).toEqual(expected);
  });

  test('exit codes are those of grep', async () => {
    expect(await run(['search', 'web', '-q', 'disk'])).toMatchObject({ code: 0, text: '', errors: '' });
    expect(await run(['search', 'web', 'absent'])).toMatchObject({ code: 1, text: '', errors: '' });
    expect(await run(['search', 'web', '-c', 'absent'])).toMatchObject({ code: 1, text: '0\n' });
    expect(await run(['search', 'web', '-v', ''])).toMatchObject({ code: 1, text: '' });
  });

  test.each([
    ['wbe x', 'Did you mean web?'],
    ['wbe,web* x', 'Did you mean web?'],
    ['nothing* x', 'no topic matches nothing*'],
    ['web#1 x', 'give the name of the topic'],
    ['web', 'missing required argument pattern'],
    ['web -z', 'put -e'],
    ['web x --max-count=1', 'did you mean --limit?'],
    ['web connection refused', 'quotes around a pattern'],
    ['timeout web', 'The topic comes before the pattern'],
    ['web -e a b', 'neither a pattern nor a topic'],
    ['web -E (a)\\1', '^'],
    ['web x --label host!=a', 'KEY=VALUE'],
    ['web x -f -c', 'cannot be used with'],
    ['web x --since 1h --until 2h', 'is not before'],
    ['web x --page-token wrong', 'as it was printed'],
  ])('%s fails with 2', async (args, message) => {
    const { code, errors } = await run(['search', ...args.split(' ')]);
    expect(errors).toContain(message);
    expect(code).toBe(2);
  });

  test('a terminal is told when a pattern without matches looks like a regular expression', async () => {
    const errorsOf = async (...args: string[]): Promise<string> =>
      (await run(['search', 'web', ...args], { errorTerminal: true })).errors;
    expect(await errorsOf('error.*disk')).toContain('add -E');
    expect(await errorsOf('-F', 'error.*disk')).not.toContain('-E');
    expect(await errorsOf('absent')).not.toContain('-E');
    expect(await run(['search', 'web', 'error.*disk'])).toMatchObject({ code: 1, errors: '' });
  });

  test('all matches come, and a limit tells how to go on', async () => {
    expect((await run(['search', 'many', ''])).text).toBe(lines(30));
    const first = await run(['search', 'many', 'line', '-m', '9', '--since', '1h'], { errorTerminal: true });
    const flags = /more with (--page-token \S+ --since [\w:.-]+)/.exec(first.errors)?.[1]?.split(' ') ?? [];
    expect(first.text + (await run(['search', 'many', 'line', ...flags])).text).toBe(lines(30));
  });

  test('records stay as they are in a pipe, and are harmless on a terminal', async () => {
    for (const flags of [[], ['-i'], ['-x']])
      expect((await run(['search', 'odd', hostile, ...flags])).text).toBe(`${hostile}\n`);
    expect((await run(['search', 'odd', 'bad', '--color=always'])).stdout.toString('latin1')).toBe('bad \xff byte\n');
    for (const format of ['text', 'json', 'raw']) {
      const args = ['search', 'odd', hostile, '-a', '--explain', '-o', format];
      const { text, errors } = await run(args, { terminal: true, env: { NO_COLOR: '1' } });
      expect(text).toContain('错误');
      expect(text + errors).not.toMatch(/[^\P{Cc}\n]/u);
    }
  });

  test('a terminal shows places that context takes, marks and a histogram', async () => {
    const terminal = { terminal: true, errorTerminal: true };
    const { text, errors } = await run(['search', 'web', '-i', 'error'], terminal);
    expect(text).toContain('web#0:2: 2026-01-31T12:02:00.000Z \u001b[0m\u001b[1;31mERROR\u001b[0m again\n');
    expect(errors).toMatch(/█ +█ +█\n.*3 matches, 2026-01-31T12:00:00.000Z to /);
    expect((await run(['context', 'web#0', '2', '-A0', '-B0', '-oraw'])).text).toBe('ERROR again\n');
    expect((await run(['search', 'web', 'disk', '--color=never'], terminal)).text).not.toContain('\u001b');
    expect(await search('web', 'disk', '--color=always')).toEqual(['error: \u001b[1;31mdisk\u001b[0m']);
  });

  test('JSON has the place, the exact time, and a last line', async () => {
    expect(jsonOf(await run(['search', 'web', 'disk', '-o', 'json', '--explain']))).toMatchObject([
      { topic: 'web', shard: 0, seq: 0, timestamp_unix_nanos: String(at(0)), labels: { host_name: 'h0' } },
      { hits: 1, end: 'all', gaps: [], explain: { queries: ['{topic="web"} |= plain anywhere "disk"'], shards: 1 } },
    ]);
  });

  test('a count of all times reads each record once', async () => {
    const last = jsonOf(await run(['search', 'web-old', '-c', 'error', '-o', 'json', '--explain'])).at(-1);
    expect(last).toMatchObject({ hits: 2, explain: { requests: 1, records_scanned: 2 } });
  });

  test('topics are completed after a comma', async () => {
    expect(linesOf(await run(['__complete', '--', 'search', 'odd,we']))).toEqual(['odd,web', 'odd,web-old']);
  });
});

describe('context', () => {
  beforeAll(() => {
    const sources = { a: 'a0 a1! a2 a3! a4 a5 a6! a7 a8 a9 a10! a11', b: 'b0 b1 b2! b3 b4 b5 b6 b7 b8 b9 b10 b11' };
    const inTurn = Array.from({ length: 12 }, (_, index) =>
      Object.entries(sources).map(([host, values]) => ({ value: values.split(' ')[index]!, labels: { host } })),
    );
    return fill('hosts', inTurn.flat());
  });

  test.each([
    ['-C1', 'a0 a1! a2 a3! a4 a5 a6! a7 -- b1 b2! b3 -- a9 a10! a11'],
    ['-A1', 'a1! a2 a3! a4 -- b2! b3 -- a6! a7 -- a10! a11'],
    ['-rB1', 'a10! a9 -- a6! a5 -- a3! a2 a1! a0 -- b2! b1'],
    ['-m1 -A2 -n', 'hosts#0:2:a1! hosts#0-4-a2 hosts#0-6-a3!'],
  ])('%s stays within the source', async (flags, expected) => {
    expect((await search('hosts', '!', ...flags.split(' '))).join(' ')).toBe(expected);
  });

  test('a group goes on from page to page, and a match that was shown early is marked as one', async () => {
    const expected = Array.from({ length: 30 }, (_, seq) => (seq % 10 === 9 ? `-${seq}-` : `:${seq}:`));
    const found = await search('many', '-v', '9', '-nC3');
    expect(found.map((line) => /^many#0(.\d+.)line/.exec(line)?.[1])).toEqual(expected);
  });
});

describe('following', () => {
  function follow(args: string[], options: CommandOptions = {}) {
    const stop = new AbortController();
    let text = '';
    const done = run(args, { ...options, signal: stop.signal, onOutput: (more) => (text += more) });
    return {
      shows: (expected: string) => vi.waitFor(() => expect(text).toBe(expected), { timeout: patienceMs, interval: 10 }),
      stop: () => (stop.abort(), done),
    };
  }

  test('goes from the past to new records, and later on from its token', async () => {
    await fill('live', lines(10, 'old').trimEnd().split('\n'));
    const first = follow(['search', 'live', '-v', 'skip', '-f']);
    await fill('live', ['new 0', 'skip']);
    await first.shows(`${lines(10, 'old')}new 0\n`);
    const { code, errors } = await first.stop();
    expect(code).toBe(0);
    await fill('live', ['skip', 'new 1']);
    const token = /to continue: --tail-token (\S+)/.exec(errors)?.[1] ?? '';
    expect(await search('live', '-v', 'skip', '--tail-token', token, '-m1')).toEqual(['new 1']);
  });

  test('tells its token also after raw lines, and never one that was refused', async () => {
    const raw = follow(['search', 'web', 'disk', '-f', '-o', 'raw']);
    await raw.shows('error: disk\n');
    expect((await raw.stop()).errors).toContain('to continue: --tail-token ');
    expect((await run(['query', '{topic="many"}', '--limit=1', '-oraw'])).errors).toContain('more with --page-token ');
    const refused = await run(['search', 'web', 'disk', '--tail-token', 'wrong']);
    expect(refused.errors).toMatch(/^error: The tail token is not valid/);
  });

  test('fails when records are gone, and with --partial says so and goes on', async () => {
    await Promise.all([fill('gone-1', ['x']), fill('gone-2', ['x'])]);
    const last = jsonOf(await run(['search', 'gone-*', 'x', '-o', 'json'])).at(-1);
    await server.client.topics.delete('gone-1');
    const args = ['search', 'gone-*', 'x', '--tail-token', String(last?.['tail_token'])];
    const strict = await run(args);
    expect(strict.errors).toMatch(/lacks records of topic gone-1.*\nGive --partial/);
    expect(strict.code).toBe(2);
    let errors = '';
    const partial = follow([...args, '--partial'], { onError: (more) => (errors += more) });
    await expect.poll(() => errors).toContain('incomplete: records of gone-1#0 are missing');
    await fill('gone-2', ['x later']);
    await partial.shows('gone-2:x later\n');
    expect((await partial.stop()).code).toBe(0);
  });

  test('with --partial, does not say "no match" of records that it could not search', async () => {
    await fill('lost', ['x', 'x']);
    const last = jsonOf(await run(['search', 'lost', 'x', '-m', '1', '-o', 'json'])).at(-1);
    await server.client.topics.delete('lost');
    const rest = await run(['search', 'lost', 'x', '--partial', '--page-token', String(last?.['next_page_token'])]);
    expect(rest.errors).toContain('not all records could be searched');
    expect(rest.code).toBe(2);
  });

  test('shows the lines after a match when they come', async () => {
    await fill('trace', [{ value: 'panic', labels: { host: 'a' } }]);
    const following = follow(['search', 'trace', 'panic', '-fA2']);
    await following.shows('panic\n');
    await fill(
      'trace',
      ['b', 'a', 'a', 'a'].map((host, index) => ({ value: `frame ${index}`, labels: { host } })),
    );
    await following.shows('panic\nframe 1\nframe 2\n');
    expect((await following.stop()).code).toBe(0);
  });
});

describe('query', () => {
  const counts = 'sum by (host_name) (count_over_time({topic="web"} [2m]))';

  test('prints hits, and the token for the rest', async () => {
    const query = '{topic="web"} | logfmt | status >= 500 | line_format "{{.took}}"';
    expect(await run(['query', query])).toMatchObject({ code: 0, text: '2s\n' });
    const first = await run(['query', '# newest\n{topic="many"}', '-r', '--limit', '1']);
    const flags = /more with (.*)/.exec(first.errors)?.[1]?.split(' ') ?? [];
    const second = await run(['query', '# newest\n{topic="many"}', '--limit', '1', ...flags]);
    expect(first.text + second.text).toBe('line 29\nline 28\n');
    expect(await run(['query', '{topic="none"}'])).toMatchObject({
      code: 0,
      text: '',
      errors: 'no matches: the query selects no readable topic that has records; see `logboom topic list`\n',
    });
    expect(await run(['query', '{topic="web"} |= "none"'])).toMatchObject({
      code: 0,
      text: '',
      errors: 'no matches\n',
    });
  });

  test('prints the values of a metric query', async () => {
    const instant = await run(['query', counts, '--until', '2026-01-31T12:01Z']);
    expect(instant.text).toBe('host_name  VALUE\nh0             1\nh1             1\n');
    const times = ['--since', '2026-01-31T12:04Z', '--until', '2026-01-31T12:05Z', '--step', '1m'];
    expect(linesOf(await run(['query', counts, ...times, '-o', 'raw']))).toEqual([
      'h0\t2026-01-31T12:04:00.000Z\t1',
      'h0\t2026-01-31T12:05:00.000Z\t1',
      'h1\t2026-01-31T12:04:00.000Z\t1',
    ]);
    expect(jsonOf(await run(['query', 'vector(1) / 0', '-o', 'json']))).toMatchObject([
      { labels: {}, value: expect.stringMatching(/Inf|NaN/) as string },
      { type: 'vector', series: 1 },
    ]);
  });

  test('explains its work on standard error', async () => {
    const { text, errors } = await run(['query', '{topic="web"} |= "disk"', '--explain']);
    expect(text).toBe('error: disk\n');
    expect(errors).toMatch(
      /^query +\{topic="web"\} \|= "disk"\nshards +1\nblocks +\d+ skipped.*\nrecords .*\nbytes .*\n(remote .*\n)?time /,
    );
  });

  test('points at a syntax error, and refuses flags of the other kind of query', async () => {
    const { code, errors } = await run(['query', '{topic="web"} |= error']);
    expect(errors).toContain(`(QUERY_INVALID)\n  {topic="web"} |= error\n${' '.repeat(19)}^\n`);
    expect(code).toBe(2);
    expect((await run(['query', counts, '-f'])).errors).toContain('--follow is for log queries');
    expect((await run(['query', '{}', '--step', '1m'])).errors).toContain('--step is for metric queries');
    expect((await run(['query', counts, '--step', '1m'])).errors).toContain('--step needs --since');
  });
});

test('the client lists sources and labels', async () => {
  const { search } = server.client;
  expect((await search.sources({ topics: ['web'], by: ['host_name'] })).sources).toMatchObject([
    { labels: { host_name: 'h0' }, records: 3 },
    { labels: { host_name: 'h1' }, records: 2 },
  ]);
  expect((await search.labelNames({ selector: '{topic="web"}' })).items).toEqual(['host_name', 'topic']);
  expect((await search.labelValues('host_name')).items).toEqual(['h0', 'h1']);
});
