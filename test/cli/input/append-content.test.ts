/** What `append` makes of its input: times, JSON documents, and files that are no text. */
import { execFileSync } from 'node:child_process';
import { appendFile, rename, utimes } from 'node:fs/promises';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { eventually } from '../../support/patience.js';
import { lines, ServedCommands } from '../served-commands.js';

const server = new ServedCommands([
  '--partitions=1',
  '--limits-record-bytes=4096',
  '--limits-attribute-bytes-per-record=1024',
]);
const { run, file, raw } = server;
let streams = 0;

// A time without a zone is local, and these cases are written for UTC.
beforeEach(() => void vi.stubEnv('TZ', 'UTC'));

async function recordsOf(stream: string) {
  const rows = (await run(['read', stream, '--output=json'])).text.trim().split('\n').slice(0, -1);
  return rows.map((row) => {
    const record = JSON.parse(row) as {
      value: string;
      timestamp_unix_nanos?: string;
      attributes?: Record<string, string>;
    };
    const nanos = record.timestamp_unix_nanos;
    const time = nanos && new Date(Number(BigInt(nanos) / 1_000_000n)).toISOString().slice(0, 16);
    return { value: record.value, time, mark: record.attributes?.['parse_error'], host: record.attributes?.['host'] };
  });
}

describe.each(['pipe', 'file', 'producer'])('from a %s', (way) => {
  async function append(content: string | Buffer, flags: string[] = [], stream = `s${streams++}`) {
    const input = way === 'pipe' ? [] : [await file(`${stream}.log`, content)];
    if (way === 'producer') input.push('--producer=p', '--complete');
    await server.client.streams.create(stream, { ifNotExists: true });
    const result = await run(['append', stream, ...input, ...flags], { stdin: content });
    return { ...result, stream, records: await recordsOf(stream) };
  }

  test('a line that is not UTF-8 keeps its bytes and is marked, unless its encoding is given', async () => {
    const content = Buffer.from(`Bonn\nKöln\n${'ö'.repeat(4000)}\n`, 'latin1');
    const { errors, text, records, stream } = await append(content);
    expect(records.map(({ mark }) => mark)).toEqual([undefined, expect.stringContaining('--encoding'), undefined]);
    expect([errors, text]).toEqual([expect.stringContaining('line 2 of'), expect.stringContaining('2 lines marked')]);
    expect((await run(['read', stream, '--output=raw'])).stdout).toEqual(content);
    for (const flag of ['--encoding=latin1', '--binary'])
      expect((await append(content.subarray(5, 10), [flag])).records).toMatchObject([{ mark: undefined }]);
  });

  test('a doubtful time is used, and its line is marked', async () => {
    const { records, errors } = await append('2024-10-27 02:30:00 up\n', ['--time=auto', '--time-zone=Europe/Berlin']);
    expect(records).toMatchObject([{ time: '2024-10-27T00:30', mark: expect.stringContaining('twice') as string }]);
    expect(errors).toContain('twice');
  });

  test('times are found and continued, and bad ones are marked and reported', async () => {
    const lines = [
      'banner',
      '2024-03-05 10:00:00 failed',
      '  at main',
      '03/04/2024 10:00:00 x',
      '{"time":"1970-01-01T00:00:00Z"}',
      '{"time":"2024-13-45T10:00:00Z"}',
    ];
    const flags = ['--time=auto', '--time-zone=Europe/Berlin', '--attribute=host=a', '--output=json'];
    const { code, text, errors, records } = await append(lines.join('\n'), flags);
    expect(records.map(({ value, host }) => [value, host])).toEqual(lines.map((line) => [line, 'a']));
    expect(records.map(({ time, mark }) => time ?? mark)).toEqual([
      undefined,
      '2024-03-05T09:00',
      '2024-03-05T09:00',
      expect.stringContaining('ambiguous'),
      expect.stringContaining('before 1980'),
      expect.stringContaining('2024-13-45'),
    ]);
    expect(JSON.parse(text)).toMatchObject({
      lines_without_time: 1,
      marked_lines: 3,
      marks: [{ line: 4 }, { line: 5 }, { line: 6 }],
    });
    expect([code, errors]).toEqual([0, '']);
    expect((await append(lines.join('\n'), ['--time=auto'])).errors).toMatch(/^line 4 of .*ambiguous.*parse_error\n$/);
  });

  test("a time without a zone is in the machine's zone, as it is for the agent", async () => {
    vi.stubEnv('TZ', 'Asia/Tokyo');
    expect((await append('2024-03-05 10:00:00 up', ['--time=auto'])).records[0]?.time).toBe('2024-03-05T01:00');
  });

  test.each([
    [[], '2024-04-03T08:00'],
    [['--time=mdy'], '2024-03-04T08:00'],
    [['--time-zone=UTC'], '2024-04-03T10:00'],
    [['--time=none'], undefined],
  ])("the topic's setting applies, and %j wins over it", async (flags, time) => {
    const topic = `s${streams++}`;
    await run(['topic', 'create', topic, '--time=dmy', '--time-zone=+02:00']);
    expect(await append('03/04/2024 10:00:00 x\n', flags, topic)).toMatchObject({ errors: '', records: [{ time }] });
  });

  test('a line at the limit has room for its mark', async () => {
    const { records } = await append(`03/04/2024 10:00:00 ${'x'.repeat(5000)}\n`, ['--time=auto', '--long-lines=cut']);
    expect(records.map(({ value, mark }) => [value.length, mark])).toEqual([
      [3834, expect.stringContaining('ambiguous')],
    ]);
  });

  test.each([
    ['2024-03-05 10:00:00 a\n2024-03-05 10:00:01 b\n', /^the lines of .* --time auto .*\n$/],
    ['[\n{"a":1}\n]\n', /--json-events/],
    ['{"Records":[{"a":1}]}\n', /--records-field Records\n$/],
    ['{"tags":[{"a":1}],"msg":"x"}\n', /^$/],
    ['[main] started\n', /^$/],
    ['host,level,text\na,info,"b, c"\nd,warn,e\nf,warn,g\n', /^[^\n]* looks like CSV[^\n]*--parser csv[^\n]*\n$/],
    ['Report\n"Host name";Größe;text\na;1,5;b\n', /looks like CSV/],
    ['host,text,level\na,"b\nc",info\n', /looks like CSV/],
    ['Starting up, please wait, loading\nDone, at last, bye\n', /^$/],
  ])('without options %j is stored by lines, with the hint %s', async (content, hint) => {
    const { errors, records } = await append(content);
    expect(errors).toMatch(hint);
    expect(records).toEqual(
      content
        .trim()
        .split('\n')
        .map((value) => ({ value })),
    );
  });

  test('a document on one line that is larger than a record gives its events', async () => {
    const events = Array.from({ length: 200 }, (_, id) => `{"eventTime":"2024-03-05T10:00:00Z","é":${id}}`);
    const content = gzipSync(Buffer.from(`\ufeff{"Records":[${events.join()}]}`, 'utf16le'));
    expect((await append(content)).errors).toMatch(/LINE_TOO_LONG[^]*--records-field Records/);
    const { records } = await append(content, ['--records-field=Records', '--time=auto']);
    expect(records).toEqual(events.map((value) => ({ value, time: '2024-03-05T10:00' })));
  });

  test('what is no event is kept and marked', async () => {
    const { text, records } = await append('[{"a":1},{"a":NaN},{"a":x}]\npanic\n{\n "a": 3\n}\n{"a":', [
      '--json-events',
    ]);
    expect(records.map(({ value, mark }) => `${mark ? '!' : ''}${value}`)).toEqual([
      '{"a":1}',
      '{"a":NaN}',
      '!{"a":x}',
      '!panic',
      '{\n "a": 3\n}',
      '!{"a":',
    ]);
    expect(text).toContain('3 lines marked');
  });

  test('a tar archive is refused by name, also within gzip, unless --binary is given', async () => {
    const tar = execFileSync('tar', ['-b1', '-cf', '-', '-C', path.dirname(await file('inner', 'a\n')), 'inner']);
    for (const content of [tar, gzipSync(tar)])
      expect(await append(content)).toMatchObject({
        code: 1,
        records: [],
        errors: expect.stringMatching(/is a tar archive.*FORMAT_UNSUPPORTED/) as string,
      });
    expect((await raw((await append(tar, ['--binary'])).stream)).subarray(0, -1)).toEqual(tar);
  });
});

test.each([[[]], [['--producer=p']]])('a file of several years has them counted back, with %j', async (flags) => {
  const stream = `years${flags.length}`;
  const log = await file(
    `${stream}.log`,
    ['Mar', 'Aug', 'Dec', 'Apr'].map((month) => `${month} 05 10:00:00 up\n`).join(''),
  );
  await utimes(log, new Date('2019-06-01'), new Date('2019-06-01'));
  await run(['append', stream, log, '--time=auto', ...flags]);
  expect((await recordsOf(stream)).map(({ time, mark }) => mark ?? time)).toEqual(
    ['2018-03', '2018-08', '2018-12', '2019-04'].map((month) => `${month}-05T10:00`),
  );
});

test('a pipe of several years is reported, also after another mark', async () => {
  const dated = Array.from({ length: 14 }, (_, month) => new Date(Date.UTC(2020, month, 5)).toUTCString().slice(8, 11));
  const stdin = Buffer.from(`K\xf6ln\n${dated.map((month) => `${month} 05 10:00:00 up\n`).join('')}`, 'latin1');
  const { errors } = await run(['append', 'piped-years', '--time=auto'], { stdin });
  expect(errors.match(/--encoding|the lines above may be a year late/g)).toEqual([
    '--encoding',
    'the lines above may be a year late',
  ]);
});

test("a missing year is the file's, and the next run continues the last time", async () => {
  const log = await file('year.log', 'Mar  5 10:00:00 host app: failed\n');
  await utimes(log, new Date('2019-06-01'), new Date('2019-06-01'));
  await run(['append', 'year', log, '--time=auto']);
  await run(['append', 'year', log, '--time=auto', '--producer=p']);
  await appendFile(log, '  at main\n');
  await run(['append', 'year', log, '--time=auto', '--producer=p']);
  expect((await recordsOf('year')).map(({ time }) => time)).toEqual(Array(3).fill('2019-03-05T10:00'));
});

test('a producer leaves an unfinished event for the next run', async () => {
  const log = await file('growing.json', '[{"a":1},{\n"a":');
  const append = ['append', 'growing', log, '--json-events', '--producer=p'];
  expect((await run(append)).errors).toContain('left for the next run');
  await appendFile(log, '2}]');
  expect(await run(append)).toMatchObject({ code: 0, errors: '' });
  expect(await recordsOf('growing')).toEqual([{ value: '{"a":1}' }, { value: '{\n"a":2}' }]);
});

test('lines that the server has refused keep their times and labels for the next run', async () => {
  const log = await file('refused.log', 'first\n');
  const append = ['append', 'refused', log, '--time=auto', '--producer=p', '--attribute=host=a'];
  const following = run([...append, '--follow']);
  await eventually(async () => expect(String(await raw('refused'))).toBe('first\n'));
  await server.client.checkpoints.takeOver('refused', 'p');
  await appendFile(log, '\n2024-03-05 10:00:00 x\n');
  expect((await following).errors).toContain('PRODUCER_FENCED');
  await run([...append, '--time=none']);
  expect((await recordsOf('refused')).slice(1)).toEqual([
    { value: '', host: 'a' },
    { value: '2024-03-05 10:00:00 x', time: '2024-03-05T10:00', host: 'a' },
  ]);
});

test.each([
  [['--time-zone=Mars/Base'], 'not a known time zone'],
  [['--records-field='], 'is empty'],
  [['--json-events', '--follow'], 'logboom agent'],
])('%j is refused', async (flags, message) => {
  const { code, errors } = await run(['append', 'unused', ...flags]);
  expect([code, errors]).toEqual([2, expect.stringContaining(message)]);
});

test('lines that may be stored twice are marked', async () => {
  const text = lines(1500);
  const log = await file('edited.log', text);
  const stop = new AbortController();
  const following = run(['append', 'edited', log, '--follow'], { signal: stop.signal });
  await eventually(async () => expect(String(await raw('edited'))).toBe(text));
  const edited = text.replace('line 1400\n', '');
  await rename(await file('next', edited), log);
  await eventually(async () => expect(String(await raw('edited'))).toBe(text + edited));
  stop.abort(new Error('SIGTERM'));
  await following;
  const shown = await run(['read', 'edited', '--from=1499', '--limit=2', '--attributes']);
  expect(shown.text).toMatch(/Z line 1499\n.* \{possible_repeat=true\} line 0\n$/);
});

test('the years of an archive are counted back from its modification', async () => {
  const times = ['2018-11-03T06:00', '2019-03-03T06:00', '2019-07-03T06:00', '2019-12-03T06:00'];
  const lines = ['Nov', 'Mar', 'Jul', 'Dec'].map((month) => `${month}  3 06:00:00 gate sshd: up\n`);
  const archive = await file('years.log.gz', gzipSync(lines.join('')));
  await utimes(archive, new Date('2019-12-04'), new Date('2019-12-04'));
  await run(['append', 'years', archive, '--time=auto']);
  expect(await recordsOf('years')).toMatchObject(times.map((time) => ({ time, mark: undefined })));
});
