/** Records in and out by the command line, in this process, against a node: `append`, `read`, `tail`. */
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { appendFile, readdir, rename, rm, truncate, utimes, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import type { CommandResult } from './command-runner.js';
import { lines, ServedCommands } from './served-commands.js';
import { eventually } from '../support/patience.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { asRead, provideLogFiles } from '../support/samples/log-files.js';

const server = new ServedCommands(['--retention-check-interval-ms=200ms']);
const { run, file, raw } = server;

describe('append and read', () => {
  test('lines keep their bytes', async () => {
    const content = Buffer.concat([
      Buffer.from('a\r\n\nb\rc\n\x00\x1b[31m\n'),
      Buffer.from([0xff, 0xfe, 10]),
      Buffer.from('last'),
    ]);
    const { code, text } = await run(['append', 'bytes', await file('bytes.log', content)]);
    expect(code).toBe(0);
    expect(text).toMatch(/^appended 6 records, 17 B in .* seq 0 to 5, 1 line marked with parse_error\n$/);
    expect(await raw('bytes')).toEqual(Buffer.concat([content, Buffer.from('\n')]));
  });

  test('several files and standard input, in order, with a summary in JSON', async () => {
    const first = await file('first.log', 'one\ntwo');
    const result = await run(['append', 'several', first, '-', first, '--output', 'json'], { stdin: 'from stdin\n' });
    expect(JSON.parse(result.text)).toMatchObject({
      stream: 'several',
      records: 5,
      bytes: 22,
      first_seq: 0,
      last_seq: 4,
    });
    expect((await raw('several')).toString()).toBe('one\ntwo\nfrom stdin\none\ntwo\n');
  });

  test('the same command again with a producer appends nothing twice, and goes on with what is new', async () => {
    const log = await file('grow.log', lines(5000));
    const append = ['append', 'once', log, '--producer', 'p1', '--output', 'json'];
    expect(JSON.parse((await run(append)).text)).toMatchObject({ records: 5000, skipped: 0 });
    expect(JSON.parse((await run(append)).text)).toMatchObject({ records: 0, skipped: 5000 });
    await appendFile(log, 'new\n');
    expect(JSON.parse((await run(append)).text)).toMatchObject({ records: 1, skipped: 5000, first_seq: 5000 });
    expect((await raw('once')).toString()).toBe(`${lines(5000)}new\n`);
  });

  test('with a producer a last line without LF waits for the run that finds it whole', async () => {
    await server.client.streams.create('written');
    const log = await file('written.log', 'one\ntw');
    const append = (...files: string[]): Promise<CommandResult> =>
      run(['append', 'written', ...files, '--producer', 'p']);
    const first = await append(log);
    expect([first.code, first.text]).toEqual([0, expect.stringMatching(/^appended 1 record,/)]);
    expect(first.errors).toMatch(/^2 B without an LF .* left for the next run, .* give --complete\n$/);
    await appendFile(log, 'o\nthree');
    expect((await append(log)).code).toBe(0);
    expect((await raw('written')).toString()).toBe('one\ntwo\n');
    // The end of an earlier file is the end of its last line.
    expect(await append(log, '/dev/null')).toMatchObject({ code: 0, errors: '' });
    expect(await append(log)).toMatchObject({ code: 0, errors: '' });
    expect(await append(log, await file('next.log', 'four\n'))).toMatchObject({ code: 0, errors: '' });
    expect((await raw('written')).toString()).toBe('one\ntwo\nthree\nfour\n');
  });

  test('a last line without LF that a producer has appended is compared, not missed', async () => {
    const append = (stdin: string): Promise<CommandResult> =>
      run(['append', 'ended', '-', '--producer', 'p'], { stdin });
    await append('one\ntwo\n');
    expect(await append('one\ntwo')).toMatchObject({ code: 0, errors: '' });
    expect((await append('one\nother')).errors).toMatch(/line 2 of standard input differs/);
    expect((await raw('ended')).toString()).toBe('one\ntwo\n');
  });

  test('a producer with other content is refused, not skipped over', async () => {
    await run(['append', 'mixed', await file('a.log', lines(100)), '--producer', 'p']);
    const changed = await run(['append', 'mixed', await file('b.log', lines(200, 'other')), '--producer', 'p']);
    expect(changed.code).toBe(1);
    expect(changed.errors).toMatch(/line 100 of .*b\.log differs .*PRODUCER_MISMATCH/);
    const shorter = await run(['append', 'mixed', await file('c.log', lines(20)), '--producer', 'p']);
    expect(shorter.code).toBe(1);
    expect(shorter.errors).toMatch(/has appended 100 lines, and the input has only 20/);
    expect((await raw('mixed')).toString()).toBe(lines(100));
  });

  test('a line that is too long because of a hole before it: the advice keeps its text', async () => {
    const { code, errors } = await run(['append', 'hole', await file('hole.log', `${'\0'.repeat(1_100_000)}text\n`)]);
    expect(code).toBe(1);
    expect(errors).toMatch(/begins with NUL bytes.*\(LINE_TOO_LONG\)\n.*tr -d '\\0'\n$/);
  });

  test('a line over the limit: everything before it is appended, and the error names it', async () => {
    const log = await file('long.log', `${lines(3)}${'x'.repeat(1_048_600)}\nafter\n`);
    const result = await run(['append', 'long', log]);
    expect(result.code).toBe(1);
    expect(result.errors).toMatch(/line 4 of .*long\.log has 1048600 bytes, the limit is 1048570; .*LINE_TOO_LONG/);
    expect(result.text).toMatch(/^appended 3 records/);
    expect((await raw('long')).toString()).toBe(lines(3));
    await run(['append', 'long', await file('most.log', 'y'.repeat(1_048_570))]);
    expect((await raw('long', '--last', '1')).length).toBe(1_048_571);
  });

  test('with a producer the end of a pipe or an archive ends the last line, and so does --complete', async () => {
    await run(['append', 'closed', '--producer', 'pipe'], { stdin: 'a\nb' });
    await run(['append', 'closed', await file('closed.gz', gzipSync('c\nd')), '--producer', 'archive']);
    await run(['append', 'closed', await file('closed.log', 'e\nf'), '--producer', 'file', '--complete']);
    expect((await raw('closed')).toString()).toBe('a\nb\nc\nd\ne\nf\n');
  });

  test('long lines are skipped or cut on request, and reported', async () => {
    const log = await file('longer.log', `a\n${'x'.repeat(1_048_600)}\nb\n`);
    const skip = ['append', 'skip', log, '--long-lines', 'skip', '--producer', 'p', '--output', 'json'];
    const skipped = await run(skip);
    expect(JSON.parse(skipped.text)).toMatchObject({
      records: 2,
      long_lines_skipped: 1,
      long_lines: [{ file: log, line: 2, bytes: 1_048_600 }],
    });
    expect((await run(skip)).code).toBe(0);
    expect((await raw('skip')).toString()).toBe('a\nb\n');
    await server.client.streams.create('cut');
    const cut = await run(['append', 'cut', log, '--long-lines', 'cut']);
    expect(cut.errors).toBe(`line 2 of ${log} has 1048600 bytes, the limit is 1048570; it was cut\n`);
    expect([cut.code, cut.text]).toEqual([0, expect.stringMatching(/, 1 long line cut\n$/)]);
    expect((await raw('cut')).toString()).toBe(`a\n${'x'.repeat(1_048_570)}\nb\n`);
  });

  test('archives and other encodings become lines of UTF-8, unless --binary is given', async () => {
    const utf16 = Buffer.from('\ufeffä\n日\n', 'utf16le');
    await run(['append', 'text', await file('archive', gzipSync('a\nb\n')), '-'], { stdin: gzipSync(utf16) });
    await run(['append', 'text', '--encoding', 'latin-1'], { stdin: Buffer.from('caf\xe9\n', 'latin1') });
    expect((await raw('text')).toString()).toBe('a\nb\nä\n日\ncafé\n');
    const bytes = Buffer.concat([gzipSync('a\n'), Buffer.from('\n'), utf16, Buffer.from('\n')]);
    await run(['append', 'binary', await file('binary', bytes), '--binary']);
    expect(await raw('binary')).toEqual(bytes);
    const unknown = await run(['append', 'text', '--encoding', 'ebcdic']);
    expect([unknown.code, unknown.errors]).toEqual([2, expect.stringContaining("'ebcdic' is not a known encoding")]);
  });

  test('a truncated archive fails after its whole lines, and a producer goes on with the intact one', async () => {
    const archive = gzipSync(lines(5000));
    const append = async (bytes: Buffer): Promise<CommandResult> =>
      run(['append', 'truncated', await file('truncated.gz', bytes), '--producer', 'p']);
    const { code, errors } = await append(archive.subarray(0, 5000));
    const count = Number(
      /ends in the middle of its gzip data; it was appended up to line (\d+) \(ARCHIVE_TRUNCATED/.exec(errors)?.[1],
    );
    expect([code, count > 1000]).toEqual([1, true]);
    expect((await raw('truncated')).toString()).toBe(lines(count));
    await append(archive);
    expect((await raw('truncated')).toString()).toBe(lines(5000));
  });

  test('line ends of CR alone give a record a line', async () => {
    expect(await run(['append', 'cr'], { stdin: 'a\rb\r' })).toMatchObject({ code: 0 });
    expect((await raw('cr')).toString()).toBe('a\nb\n');
  });

  test('a progress bar that is still growing takes no record numbers of a producer', async () => {
    const append = async (text: string): Promise<CommandResult> =>
      run(['append', 'bar', '--producer', 'p'], {
        stdin: createReadStream(await file('bar.log', text)),
      });
    expect(await append('1%\r2%\r3%')).toMatchObject({ code: 0 });
    expect(await append('1%\r2%\r3%\ndone\n')).toMatchObject({ code: 0 });
    expect((await raw('bar')).toString()).toBe('1%\r2%\r3%\ndone\n');
  });

  test('a producer whose lines have ended in CR goes on with them', async () => {
    const append = async (text: string, ...flags: string[]): Promise<CommandResult> =>
      run(['append', 'mac', '--producer', 'p', ...flags], {
        stdin: createReadStream(await file('mac.log', text)),
      });
    await append('a\rb\r', '--complete');
    expect(await append('a\rb\rc\rhalf')).toMatchObject({ code: 0 });
    expect((await raw('mac')).toString()).toBe('a\nb\nc\n');
  });

  test('read: places to end', async () => {
    await run(['append', 'ends', await file('ends.log', lines(2500))]);
    const part = (from: number, to: number): string => lines(to + 1).slice(lines(from).length);
    expect((await raw('ends', '--from', '1200', '--to', '1203')).toString()).toBe(part(1200, 1203));
    expect((await raw('ends', '--to', '9999')).toString()).toBe(lines(2500));
    expect((await raw('ends', '--reverse', '--to', '2498')).toString()).toBe('line 2499\nline 2498\n');
    const json = await run(['read', 'ends', '--from', '3', '--to', '4', '--output', 'json']);
    expect(JSON.parse(json.text.trim().split('\n').at(-1) ?? '')).toEqual({
      end: 'bound',
      first_seq: 0,
      next_seq: 2500,
      applied_lsn: expect.any(Number) as number,
    });
    expect((await run(['read', 'ends', '--to', '4'])).errors).toBe('more with --from 5\n');
    // The time of an append belongs to what begins with it, not to what ends before it.
    const first = await server.client.streams.get('ends').then(({ lastAppendMs }) => Number(lastAppendMs));
    await new Promise((resolve) => setTimeout(resolve, 5));
    await run(['append', 'ends', '-'], { stdin: 'later' });
    const { lastAppendMs } = await server.client.streams.get('ends');
    expect(lastAppendMs).toBeGreaterThan(first);
    expect((await raw('ends', '--until', String(lastAppendMs))).toString()).toBe(lines(2500));
    expect((await raw('ends', '--since', String(lastAppendMs))).toString()).toBe('later\n');
    expect((await run(['read', 'ends', '--until', '1h', '--reverse'])).code).toBe(2);
  });

  test('read: places to begin, directions, pages', async () => {
    await run(['append', 'places', await file('places.log', lines(2500))]);
    expect((await raw('places')).toString()).toBe(lines(2500));
    expect((await raw('places', '--from', '2498')).toString()).toBe('line 2498\nline 2499\n');
    expect((await raw('places', '--last', '2')).toString()).toBe('line 2498\nline 2499\n');
    expect((await raw('places', '--reverse', '--limit', '2')).toString()).toBe('line 2499\nline 2498\n');
    expect((await raw('places', '--since', '1h')).toString()).toBe(lines(2500));
    const backward = (await raw('places', '--reverse')).toString().split('\n').slice(0, -1);
    expect(`${backward.reverse().join('\n')}\n`).toBe(lines(2500));
    const collected: string[] = [];
    let token: string | undefined;
    for (;;) {
      const result = await run([
        'read',
        'places',
        '--limit',
        '999',
        '--output',
        'json',
        ...(token ? ['--page-token', token] : []),
      ]);
      const rows = result.text
        .split('\n')
        .slice(0, -1)
        .map((row) => JSON.parse(row) as Record<string, string>);
      const last = rows.pop()!;
      collected.push(...rows.map((row) => `${row['value']}\n`));
      token = last['next_page_token'];
      if (last['end'] === 'stream') break;
    }
    expect(collected.join('')).toBe(lines(2500));
  });

  test('read: text and JSON say what is there', async () => {
    await server.client.streams.create('shown');
    const value = Buffer.from([0xff, 0x00]);
    await server.client.append('shown', [
      { value: 'tab\tesc\u001b[31m', attributes: { hostName: 'h' }, timestampNanos: 5n },
      value,
    ]);
    const onTerminal = await run(['read', 'shown', '--limit', '1'], { terminal: true, env: { NO_COLOR: '1' } });
    expect(onTerminal.text).toMatch(/^0 1970-01-01T00:00:00.000Z tab\tesc\\x1b\[31m\n$/);
    expect(onTerminal.errors).toMatch(/^more with --page-token \S+\n$/);
    const since = await run(['read', 'shown', '--limit', '1', '--since', '1971-01-01', '-a']);
    expect(since.text).toMatch(/^0 1970-\S+ \{appended 2\S+ hostName=h\} tab/);
    expect(since.errors).toMatch(/^--since and --until of read go by the time of the append/);
    const toEnd = await run(['read', 'shown', '--from', '1']);
    expect(toEnd.errors).toMatch(/^end of the stream, next seq 2; to continue: --page-token \S+\n$/);
    expect((await run(['read', 'shown', '--reverse'])).errors).toBe('that was the oldest\n');
    const coloured = await run(['read', 'shown', '--limit', '1'], { terminal: true });
    expect(coloured.text).toContain('\u001b[2m0 ');
    const json = (await run(['read', 'shown', '--output', 'json'])).text
      .split('\n')
      .map((row) => row && (JSON.parse(row) as object));
    expect(json[0]).toMatchObject({
      seq: 0,
      value: 'tab\tesc\u001b[31m',
      attributes: { hostName: 'h' },
      timestamp_unix_nanos: '5',
    });
    expect(json[1]).toMatchObject({ seq: 1, value_base64: value.toString('base64') });
  });

  test('log files go in and come out unchanged', async () => {
    const { directory: found, files } = provideLogFiles(await temporaryDirectory());
    for (const { name, content } of files) {
      await server.client.streams.create(`loghub/${name}`);
      const { code, errors } = await run(['append', `loghub/${name}`, path.join(found, name), '--time=none']);
      expect(code).toBe(0);
      // The made-up files have invalid bytes, and only the first such line is reported.
      expect(errors).toMatch(isUtf8(content) ? /^$/ : /^line 102 of .*: the line is not valid UTF-8; .*\n$/);
      const read = await raw(`loghub/${name}`);
      expect(read.equals(asRead({ name, content })), name).toBe(true);
    }
  });
});

test('the token that a backward read prints goes on backward', async () => {
  await run(['append', 'backward', await file('backward.log', lines(5))]);
  const { errors } = await run(['read', 'backward', '--reverse', '--limit', '2']);
  const goOn = /^more with (--page-token \S+ --reverse)\n$/.exec(errors)?.[1] ?? '';
  expect((await raw('backward', ...goOn.split(' '))).toString()).toBe('line 2\nline 1\nline 0\n');
});

describe('following', () => {
  test('tail ends after as many records as were asked for, and says where the next one begins', async () => {
    await run(['append', 'limited', await file('limited.log', lines(30))]);
    const first = await run(['tail', 'limited', '--from', '10', '--limit', '5']);
    expect([first.code, first.text.split('\n').length, first.errors]).toEqual([0, 6, 'to continue: --from 15\n']);
    const next = await run(['tail', 'limited', '--from', '15', '--limit', '1', '--output', 'raw']);
    expect(next).toMatchObject({ code: 0, text: 'line 15\n', errors: '' });
  });

  test('tail begins with the newest and shows what comes, until it is interrupted', async () => {
    await run(['append', 'tailed', await file('tailed.log', lines(30))]);
    const controller = new AbortController();
    let seen = '';
    const tail = run(['tail', 'tailed', '-n', '3', '--output', 'raw'], {
      signal: controller.signal,
      onOutput: (text) => (seen += text),
    });
    await eventually(() => expect(seen).toBe('line 27\nline 28\nline 29\n'));
    await run(['append', 'tailed', '-'], { stdin: 'news\n' });
    await eventually(() => expect(seen).toMatch(/news\n$/));
    controller.abort(new Error('SIGINT'));
    expect((await tail).code).toBe(0);
  });

  test('append --follow reads on, through rotation and cutting, and leaves an incomplete line for the next run', async () => {
    const log = await file('app.log', 'a\nb\n');
    const controller = new AbortController();
    const following = run(['append', 'followed', log, '--follow'], { signal: controller.signal });
    const stored = async (): Promise<string> => (await raw('followed')).toString();
    await eventually(async () => expect(await stored()).toBe('a\nb\n'));
    await appendFile(log, 'c\nhalf');
    await eventually(async () => expect(await stored()).toBe('a\nb\nc\n'));
    await rename(log, `${log}.1`);
    await writeFile(log, 'd\n');
    await eventually(async () => expect(await stored()).toBe('a\nb\nc\nhalf\nd\n'));
    await truncate(log, 0);
    await new Promise((resolve) => setTimeout(resolve, 500));
    await appendFile(log, 'e\nincomplete');
    await eventually(async () => expect(await stored()).toBe('a\nb\nc\nhalf\nd\ne\n'));
    controller.abort(new Error('SIGTERM'));
    const result = await following;
    expect(result.code).toBe(0);
    expect(result.text).toMatch(/^appended 6 records/);
    expect(result.errors).toMatch(/was replaced[^]*was truncated[^]*10 B without an LF/);
    expect(await stored()).toBe('a\nb\nc\nhalf\nd\ne\n');
  });

  test('append --follow that begins after a rotation without its checkpoint does not take new lines for those it has appended', async () => {
    const log = await file('rotated.log', lines(20));
    const following = async (files: string[], stored: string): Promise<CommandResult> => {
      const controller = new AbortController();
      const flags = ['--follow', '--producer', 'p', '--state-dir', await temporaryDirectory()];
      const result = run(['append', 'rotated', ...files, ...flags], { signal: controller.signal });
      const ended = result.then(() => true);
      await eventually(async () => {
        const isEnded = await Promise.race([ended, Promise.resolve(false)]);
        expect(isEnded || (await raw('rotated')).toString() === stored).toBe(true);
      });
      controller.abort(new Error('SIGTERM'));
      return result;
    };
    // A pipe leaves only a count of lines.
    expect((await run(['append', 'rotated', '--producer', 'p'], { stdin: lines(20) })).code).toBe(0);
    await appendFile(log, 'last\n');
    await rename(log, `${log}.1`);
    await writeFile(log, lines(5, 'new'));
    const alone = await following([log], `${lines(20)}${lines(5, 'new')}`);
    expect(alone.code).toBe(1);
    expect(alone.errors).toMatch(/has appended 20 lines, and the input has only 5; .*PRODUCER_MISMATCH/);
    const all = `${lines(20)}last\n${lines(5, 'new')}`;
    expect(await following([`${log}.1`, log], all)).toMatchObject({ code: 0, errors: '' });
    expect((await raw('rotated')).toString()).toBe(all);
  });

  test('append of standard input takes lines as they come', async () => {
    const stdin = new PassThrough();
    const appending = run(['append', 'piped', '-'], { stdin });
    stdin.write('first\nsec');
    await eventually(async () => expect((await raw('piped')).toString()).toBe('first\n'));
    stdin.end('ond');
    expect((await appending).code).toBe(0);
    expect((await raw('piped')).toString()).toBe('first\nsecond\n');
  });
});

describe('append with checkpoints', () => {
  const stored = async (stream: string): Promise<string> => (await raw(stream)).toString();
  const trimAll = async (stream: string): Promise<void> => {
    await server.client.streams.update(stream, { retentionBytes: 1 });
    await eventually(async () => expect(await stored(stream)).toBe(''));
    await server.client.streams.update(stream, { retentionBytes: 0 });
  };

  test('after retention the checkpoint says where to go on; without it nothing is called appended before', async () => {
    const log = await file('trimmed.log', lines(10, 'monday'));
    const append = ['append', 'trimmed', log, '--producer', 'p'];
    await run(append);
    await trimAll('trimmed');
    await appendFile(log, 'last\n');
    await rename(log, `${log}.1`);
    await writeFile(log, lines(13, 'friday'));
    const refusal = /retention has deleted the 10 lines .*PRODUCER_MISMATCH/;
    expect((await run(['append', 'trimmed', '--producer', 'p'], { stdin: lines(13) })).errors).toMatch(refusal);
    // The server has the position, and it wins over the outdated local copy afterwards.
    expect(await run([...append, '--state-dir', await temporaryDirectory()])).toMatchObject({ code: 0, errors: '' });
    expect(await run(append)).toMatchObject({ code: 0, errors: '' });
    expect(await stored('trimmed')).toBe(`last\n${lines(13, 'friday')}`);
  });

  test('without a checkpoint a job goes on by the stored lines, of which not only the last must fit', async () => {
    await run(['append', 'adopted', '--producer', 'p'], { stdin: 'one\ntwo\nok\n' });
    const append = (...files: string[]): Promise<CommandResult> =>
      run(['append', 'adopted', ...files, '--producer', 'p']);
    const other = await append(await file('unrelated.log', 'uno\ndos\nok\ntres\n'));
    expect(other.errors).toMatch(/line 2 of .*unrelated\.log differs .*PRODUCER_MISMATCH/);
    const files = [await file('adopted.log.1', 'one\ntwo'), await file('adopted.log', 'ok\nthree\n')];
    expect((await append(...files)).text).toMatch(/^appended 1 record, .* 3 lines skipped: appended before\n$/);
    expect(await stored('adopted')).toBe('one\ntwo\nok\nthree\n');
  });

  test('lines that were seen and are gone are reported once, with exit code 1', async () => {
    const log = await file('gone.log', 'one\nhalf');
    const append = ['append', 'gone', log, '--producer', 'p', '--output', 'json'];
    await run(append);
    await writeFile(log, 'new and longer\n');
    const result = await run(append);
    expect(JSON.parse(result.text)).toMatchObject({
      records: 1,
      lost_bytes: 4,
      losses: [{ file: log, cause: expect.stringMatching(/truncated|deleted/) as string, bytes: 4 }],
    });
    expect([result.code, result.errors]).toEqual([1, expect.stringContaining('LINES_LOST')]);
    expect((await run(append)).code).toBe(0);
  });

  test('a state directory that cannot be written: an error if it was asked for, otherwise a notice', async () => {
    await server.client.streams.create('stateless');
    const log = await file('stateless.log', 'one\n');
    const append = ['append', 'stateless', log, '--producer', 'p'];
    expect((await run([...append, '--state-dir', log])).errors).toContain('STATE_DIRECTORY_UNUSABLE');
    const result = await run(append, { env: { XDG_STATE_HOME: log } });
    expect([result.code, result.errors]).toEqual([0, expect.stringMatching(/^checkpoints cannot be written/)]);
    expect(await stored('stateless')).toBe('one\n');
  });

  test('a default state directory that fails during a run is told once, and the run goes on', async () => {
    await server.client.streams.create('failing');
    const [log, home] = [await file('failing.log', 'one\n'), await temporaryDirectory()];
    const controller = new AbortController();
    const options = { env: { XDG_STATE_HOME: home }, signal: controller.signal };
    const following = run(['append', 'failing', log, '--follow', '--producer', 'p'], options);
    await eventually(async () => expect(await stored('failing')).toBe('one\n'));
    await rm(path.join(home, 'logboom'), { recursive: true, maxRetries: 5 });
    await appendFile(log, 'two\n');
    await eventually(async () => expect(await stored('failing')).toBe('one\ntwo\n'));
    controller.abort(new Error('SIGTERM'));
    const { code, errors } = await following;
    expect([code, errors]).toEqual([0, expect.stringMatching(/^checkpoints cannot be written.*\n$/)]);
  });

  test('old checkpoints of deleted streams are removed from --state-dir=~/x, and those of others stay', async () => {
    const [log, home] = [await file('swept.log', 'one\n'), await temporaryDirectory()];
    const directory = path.join(home, 'x');
    const append = async (stream: string): Promise<string[]> => {
      await run(['append', stream, log, '--producer', 'p', '--state-dir=~/x'], { env: { HOME: home } });
      return (await readdir(directory)).sort();
    };
    const kept = await append('swept-kept');
    await append('swept-deleted');
    for (const name of await append('swept-again')) await utimes(path.join(directory, name), 1000, 1000);
    await server.client.streams.delete('swept-deleted');
    await server.client.streams.delete('swept-again');
    const left = await append('swept-again');
    expect(left).toHaveLength(2);
    expect(left).toEqual(expect.arrayContaining(kept));
  });

  test('a follower waits for a late file, follows all files, and ends when its stream is deleted', async () => {
    const [early, late] = [await file('early.log', 'e1\n'), await file('late.log', '')];
    await rm(late);
    const following = run(['append', 'doomed', early, late, '--follow', '--producer', 'p']);
    await eventually(async () => expect(await stored('doomed')).toBe('e1\n'));
    await appendFile(early, 'e2\n');
    await writeFile(late, 'l1\n');
    await eventually(async () => expect((await stored('doomed')).split('\n').sort()).toEqual(['', 'e1', 'e2', 'l1']));
    await server.client.streams.delete('doomed');
    await appendFile(late, 'l2\n');
    const { code, errors } = await following;
    expect([code, errors]).toEqual([1, expect.stringMatching(/late\.log does not exist[^]*STREAM_NOT_FOUND/)]);
  });
});

describe('a server that goes away', () => {
  test('a follower that starts without a server waits for it, and misses no rotation meanwhile', async () => {
    await file('waiting.log.1', 'rotated before the start\n');
    const log = await file('waiting.log', 'one\n');
    await server.node.stop();
    const [stop, stopEarly] = [new AbortController(), new AbortController()];
    let isTold = false;
    const following = run(['append', 'waiting', log, '--follow'], {
      signal: stop.signal,
      onError: () => (isTold = true),
    });
    const impatient = run(['append', 'impatient', log, '--follow'], { signal: stopEarly.signal });
    await eventually(() => expect(isTold).toBe(true));
    stopEarly.abort(new Error('SIGTERM'));
    expect((await impatient).code).toBe(0);
    await rename(`${log}.1`, `${log}.2`);
    await rename(log, `${log}.1`);
    await writeFile(log, 'two\n');
    await server.start();
    await eventually(async () => expect((await raw('waiting')).toString()).toBe('one\ntwo\n'));
    stop.abort(new Error('SIGTERM'));
    expect(await following).toMatchObject({
      code: 0,
      errors: expect.stringMatching(/until the server is back\nwaiting keeps its records .*\nresumed/) as string,
    });
  });

  test('append and tail go on when it is back, without gap or repeat', async () => {
    await server.client.streams.create('restarted');
    const controller = new AbortController();
    let tailed = '';
    const tail = run(['tail', 'restarted', '-n', '0', '--output', 'raw'], {
      signal: controller.signal,
      onOutput: (text) => (tailed += text),
    });
    const stdin = new PassThrough();
    const appending = run(['append', 'restarted', '-'], { stdin });
    let written = '';
    for (let round = 0; round < 4; round += 1) {
      for (let index = 0; index < 500; index += 1) {
        const line = `${round} ${index}\n`;
        written += line;
        if (!stdin.write(line)) await once(stdin, 'drain');
      }
      // Both are under way; later rounds may be cut off anywhere.
      if (round === 0) await eventually(() => expect(tailed).toBe(written));
      if (round === 3) break;
      await server.node.stop();
      await server.start();
    }
    stdin.end();
    // It tells when the server is away for longer than a moment.
    const { code, errors: notices } = await appending;
    expect([code, notices]).toEqual([0, expect.stringMatching(/^([^\n]+; retrying for up to a minute\nresumed\n)*$/)]);
    expect((await raw('restarted')).toString()).toBe(written);
    await eventually(() => expect(tailed).toBe(written));
    controller.abort(new Error('SIGINT'));
    const { errors } = await tail;
    expect(errors).toMatch(/resuming\n[^]*resumed\n/);
  });
});
