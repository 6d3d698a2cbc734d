import { describe, expect, it } from 'vitest';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { compileLabelFilter } from '../../../../src/services/query/pipeline/label-filter.js';
import { parseLogqlBytes, parseDurationSeconds, parseNumber } from '../../../../src/services/query/pipeline/units.js';
import { labelsOf, pipelineOf, recordOf, refusalOf, run } from './records.js';

describe('selector', () => {
  it.each([
    ['{}', true],
    ['{app="api"}', true],
    ['{app="ap"}', false],
    ['{app!="api"}', false],
    ['{app=~"ap"}', false],
    ['{app=~"a|api"}', true],
    ['{app=~"(?i)API"}', true],
    ['{app!~"a.*"}', false],
    ['{missing=""}', true],
    ['{missing!="x"}', true],
    ['{missing=~".*"}', true],
    ['{missing=~".+"}', false],
    ['{missing=~"x|"}', true],
    ['{app="api", user="ann"}', true],
    ['{app="api", user!="ann"}', false],
    ['{note=~"one.two"}', true],
    ['{detected_level="warn"}', true],
    ['{constructor=""}', true],
  ])('%s: %s', (query, passes) => {
    expect(run(query, 'WARN x', { app: 'api' }, { user: 'ann', note: 'one\ntwo' }) !== undefined).toBe(passes);
  });

  it('looks at the attributes of each record of a label set', () => {
    const pipeline = pipelineOf('{app="api", user="ann"}');
    const first = recordOf('', { app: 'api' }, { user: 'ann' });
    const second = { ...recordOf('', {}, { user: 'bob' }), labels: first.labels };
    const other = recordOf('', { app: 'web' }, { user: 'ann' });
    const passes = [first, second, other, first].map((record) => pipeline.run(record) !== undefined);
    expect(passes).toEqual([true, false, false, true]);
  });

  it('reads neither attributes nor the time for labels and text filters', () => {
    const refuse = (): never => expect.unreachable();
    const record = { ...recordOf('a b', { app: 'api' }), attributes: refuse, timeNanos: refuse };
    const entry = pipelineOf('{app=~"a.i"} |= "a" != "c" | json | drop __error__').run(record);
    expect([entry?.label('app'), entry?.label('__error__'), entry?.lineBytes()]).toEqual(['api', '', 3]);
  });
});

describe('line filters', () => {
  it.each([
    ['|= "time"', 'a timeout', true],
    ['|= "Time"', 'a timeout', false],
    ['|= "outside"', 'x', false],
    ['|= "xb"', 'x', false],
    ['|= "ax"', 'x', false],
    ['|= ""', '', true],
    ['!= ""', 'x', false],
    ['!= "a"', 'b', true],
    ['|= "a" != "b"', 'ab', false],
    ['|= "x" or "b"', 'ab', true],
    ['!= "x" or "b"', 'ab', false],
    ['!= "x" or "y"', 'ab', true],
    ['|= "连接"', '数据库连接失败', true],
    ['|= "needle"', `${'n'.repeat(5000)}needle`, true],
    ['|= "needleb"', `${'n'.repeat(5000)}needle`, false],
    ['|~ `code=5\\d\\d`', 'x code=503', true],
    ['|~ "^x$"', 'x', true],
    ['|~ "a.b"', 'a\nb', false],
    ['|~ "(?s)a.b"', 'a\nb', true],
    ['|~ "(?i)ошибка"', 'ОШИБКА', true],
    ['|~ "(?i)disk"', 'DI\u017f\u212a', true],
    ['|~ ".+"', '', false],
    ['!~ ".*"', '', false],
    ['!~ "a+" or "c+"', 'c', false],
    ['|> "<_> GET <_>"', 'ip GET /', true],
    ['|> "GET <_>"', 'ip GET /', false],
    ['|> "<_> 200"', 'a 200 b 200', true],
    ['|> "<_> 200"', 'a 200 b', false],
    ['|> "ab<_>bc"', 'abc', false],
    ['|> "abc"', 'abc', true],
    ['!> "<_>x<_>"', 'abc', true],
  ])('%s on line %#', (query, line, passes) => {
    expect(run(query, line) !== undefined).toBe(passes);
  });

  it('matches text as bytes, and shows invalid UTF-8 to a regular expression as U+FFFD', () => {
    const line = Uint8Array.of(0x61, 0xff, 0x62);
    const queries = ['|= "\ufffd"', '|~ "a\ufffdb"', '|~ "^a.b$"'];
    expect(queries.map((query) => run(query, line) !== undefined)).toEqual([false, true, true]);
  });
});

describe('label filters', () => {
  const labels = { status: '503', took: '1m30s', size: '1.5KiB', method: 'GET' };

  it.each([
    ['status = 503', true],
    ['status == 503.0', true],
    ['status != 503', false],
    ['status > 503', false],
    ['status >= 503', true],
    ['status < 1000', true],
    ['status <= 502', false],
    ['status = "503.0"', false],
    ['took == 90s', true],
    ['took > 1.5m', false],
    ['size == 1536B', true],
    ['size > 1.5KB', true],
    ['missing != 1', false],
    ['missing = ""', true],
    ['method =~ "GET|PUT" and status >= 500', true],
    ['method = "PUT", status >= 500', false],
    ['method = "PUT" or status >= 500', true],
    ['(method = "PUT" or status >= 500) and took < 1s', false],
    ['status >= 500 or method > 1', true],
  ])('%s: %s', (filter, passes) => {
    expect(labelsOf(run(`| ${filter}`, '', labels))).toEqual(passes ? labels : undefined);
  });

  it('passes a value that it cannot convert, with an error that only a text filter removes', () => {
    expect(labelsOf(run('| method > 1 | took > 1B | status > 1', '', labels))).toEqual({
      ...labels,
      __error__: 'LabelFilterErr',
      __error_details__: 'the value of method is not a number',
    });
    expect(run('| method > 1 | __error__ = ""', '', labels)).toBeUndefined();
    expect(run('| method > 1 and __error__ = ""', '', labels)).toBeUndefined();
  });

  it('compares also when an earlier stage has failed', () => {
    expect(run('| json | status >= 500', 'not JSON')).toBeUndefined();
    expect(run('| method > 1 | status < 1', '', labels)).toBeUndefined();
    expect(labelsOf(run('| json | status > 1', 'not JSON', labels))).toMatchObject({ __error__: 'JSONParserErr' });
  });

  it('does not take a stored label for an error', () => {
    expect(labelsOf(run('| __error__ = ""', '', { __error__: 'x' }))).toEqual({});
  });

  it('filters behind unwrap', () => {
    const text = '{} | a > 1 and __error__ = ""';
    const query = parseQuery(text);
    const stage = query.type === 'log' ? query.stages[0] : undefined;
    if (stage?.type !== 'label-filter') throw new Error('no label filter');
    const passes = compileLabelFilter(text, stage);
    const sets: Record<string, string>[] = [{ a: '2' }, { a: '1' }, { a: '2', __error__: 'x' }];
    expect(sets.map((set) => passes((name) => set[name] ?? ''))).toEqual([true, false, false]);
  });
});

describe('units', () => {
  it('reads numbers', () => {
    expect(['1', '-1.5', '+.5', '2.', '1e3', '-Inf', 'NaN'].map(parseNumber)).toEqual([
      1,
      -1.5,
      0.5,
      2,
      1000,
      -Infinity,
      NaN,
    ]);
    for (const text of ['', ' 1', '1 ', '0x10', '1,5', '1e999', '.', 'e1']) expect(parseNumber(text)).toBeUndefined();
  });

  it('reads durations', () => {
    const texts = ['0', '300ms', '-1.5h', '2h45m', '1µs', '1us', '7ns', '.1s'];
    expect(texts.map(parseDurationSeconds)).toEqual([0, 0.3, -5400, 9900, 1e-6, 1e-6, 7e-9, 0.1]);
    for (const text of ['', '1', '10', 's', '1d', '1s2', '1 s', '-', '1S', '9999999h'])
      expect(parseDurationSeconds(text)).toBeUndefined();
  });

  it('reads sizes', () => {
    const texts = ['20B', '7', '42 MB', '1.5KiB', '1.001kb', '2k', '1,024b', '1Gi'];
    expect(texts.map(parseLogqlBytes)).toEqual([20, 7, 42e6, 1536, 1001, 2000, 1024, 2 ** 30]);
    for (const text of ['', 'B', '-1B', '1iB', '1 bytes', '99EB']) expect(parseLogqlBytes(text)).toBeUndefined();
  });
});

describe('refusals', () => {
  it.each([
    ['{a="b", c=~"("}', 9, 'missing closing )'],
    ['{} |~ "a(?=b)"', 4, 'look-around'],
    ['{} |~ "(?<!a)b"', 4, 'look-around'],
    ['{} |~ `(a)\\1`', 4, 'back-reference'],
    ['{} |~ "a{1001}"', 4, 'invalid repeat count'],
    [`{} |~ "(${'abcdefghij'.repeat(100)}){1000}"`, 4, 'too large'],
    [`{} |~ "(?i)${'[b-😀]'.repeat(100)}"`, 4, 'too many wide ranges'],
    [`{} |~ "${'a{0,1000}'.repeat(690)}("`, 4, 'too large'],
    [`{} |~ \`(?i)[${'\\pL\\PL'.repeat(20_000)}]\``, 4, 'too large together'],
    [`{} |~ "${'(.?)'.repeat(201)}"`, 4, 'more than 200 groups'],
    ['{} |> "<a> b"', 4, 'cannot name a capture'],
    ['{} |> "<_><_>"', 4, 'two captures in a row'],
  ])('query %#', (query, column, problem) => {
    expect(refusalOf(query)).toMatchObject({
      reason: 'QUERY_INVALID',
      message: expect.stringMatching(`^Line 1, column ${column} .*${problem.replace(')', '\\)')}`) as string,
    });
  });
});
