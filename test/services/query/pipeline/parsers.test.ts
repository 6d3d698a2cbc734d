import { describe, expect, it } from 'vitest';
import type { Values } from './records.js';
import { labelsOf, lineOf, refusalOf, run } from './records.js';

const notJson = { __error__: 'JSONParserErr', __error_details__: 'the line is not a JSON object' };
const badJson = { __error__: 'JSONParserErr', __error_details__: 'the line is not valid JSON' };
const partJson = { ...badJson, __error_details__: 'the line is not valid JSON to its end' };
const badLogfmt = (details: string): Values => ({ __error__: 'LogfmtParserErr', __error_details__: details });
const nested = '{"a":{"b":[{"c d":"x"},2], "e":null},"f":"\\u00e9"}';

describe('parsers', () => {
  it.each<[string, string, Values]>([
    ['| json', ' {"a.b":{"c":"d"},"User-Agent":"x\\n"} ', { a_b_c: 'd', User_Agent: 'x\n' }],
    [
      '| json',
      '{"id":18446744073709551615,"n":1.50e3,"t":true}',
      { id: '18446744073709551615', n: '1.50e3', t: 'true' },
    ],
    ['| json', '{"a":[1],"b":{},"c":null,"d":"","e":"[1]","f":"null"}', { e: '[1]', f: 'null' }],
    ['| json', '{"a":1,"a":2,"b_c":3,"b":{"c":4}}', { a: '1', b_c: '3' }],
    ['| json', '{"1st":1,"é😀x":2,"aé":3,"":4}', { _1st: '1', __x: '2', a_: '3', _: '4' }],
    ['| json', '{"__proto__":1,"constructor":2}', { ['__proto__']: '1', constructor: '2' }],
    ['| json', '{"__error__":"x","detected_level":"y"}', { __error___extracted: 'x', detected_level_extracted: 'y' }],
    ['| json', '\ufeff{"a":1}\r', { a: '1' }],
    ['| logfmt', '\ufeffa=1\r', { a: '1' }],
    ['| json', 'plain', notJson],
    ['| json', '', notJson],
    ['| json', '[1]', notJson],
    ['| json', '{"a":1,"b":"cut', { a: '1', ...partJson }],
    ['| json', '{"a":{"b":1,"c":20', { a_b: '1', ...partJson }],
    ['| json', '{"a":"whole"', { a: 'whole', ...partJson }],
    ['| json', '{"a":20', badJson],
    ['| json', '{"a":"cut', badJson],
    ['| json', '{"a":1} x', { a: '1', ...partJson }],
    ['| json | drop __error__', 'plain', {}],
    ['| json | logfmt', 'a=1', { ...notJson, a: '1' }],
    ['| json x=`a.b[0]["c d"]`, y="a.b[1]", f', nested, { x: 'x', y: '2', f: 'é' }],
    ['| json x="a.b", y="a.b[0]", z="a.e", w="a.b[2]", v="f.g"', nested, { x: '[{"c d":"x"},2]', y: '{"c d":"x"}' }],
    ['| json x=`["a.b"]`, y="a-b"', '{"a.b":1,"a-b":2}', { x: '1', y: '2' }],
    ['| json x="[1].a"', '[0,{"a":1}]', { x: '1' }],
    ['| json a', '{"a":1,', { a: '1', ...partJson }],
    ['| json b', '{"a":1,"b":20', badJson],
    [
      '| logfmt',
      'at=info  path=/a?b fwd="1 \\"2\\"\\n\\u00e9"\tx.y=z',
      { at: 'info', path: '/a?b', fwd: '1 "2"\né', x_y: 'z' },
    ],
    ['| logfmt', 'a= b c="" d=1 d=2', { d: '1' }],
    ['| logfmt --keep-empty', 'a b=1', { b: '1' }],
    ['| logfmt', '=x a=b=c f"o=1 ok=1 q="open', { ok: '1' }],
    ['| logfmt --strict', 'a=1 =x b=2', { a: '1', ...badLogfmt("unexpected '='") }],
    ['| logfmt --strict', 'a=b=c', badLogfmt("unexpected '='")],
    ['| logfmt --strict', 'f"o=1', badLogfmt('unexpected quote')],
    ['| logfmt --strict', 'a="x\\', badLogfmt('a quoted value has no end')],
    ['| logfmt host, ip="x.fwd", none', 'host=h x.fwd="1.2" other=1', { host: 'h', ip: '1.2' }],
    [
      '| regexp `(?P<verb>\\w+) (/\\S*) \\((?<code>\\d+?)\\)(?P<no>x)?`',
      'é POST /a (200)',
      { verb: 'POST', code: '200' },
    ],
    ['| regexp `(?P<__proto__>\\d)`', 'a1', { ['__proto__']: '1' }],
    ['| regexp `(?P<a>\\d)`', 'none', {}],
    [
      '| pattern `<ip> - <_> "<verb> <path>" <rest>`',
      '::1 - me "GET /é" 200 7',
      { ip: '::1', verb: 'GET', path: '/é', rest: '200 7' },
    ],
    ['| pattern "id=<id> "', 'x id=1 ', {}],
    ['| pattern "<_>id=<id> "', 'x id=1 y', { id: '1' }],
    ['| pattern "<a> <b>;<c>"', '1 2 3', { a: '1', b: '2 3' }],
    ['| pattern "<1> <a>"', '<1> x', { a: 'x' }],
    ['| unpack', '{"pod.name":"p","n":1,"_entry":"x"}', { pod_name: 'p' }],
    ['| unpack', '{"pod":"p"}', {}],
    ['| unpack', 'plain', notJson],
    ['| unpack | json', '{"_entry":"{\\"a\\":\\"\\\\t\\"}","b":"\\n"}', { a: '\t', b: '\n' }],
  ])('%s on %s', (query, line, expected) => {
    expect(labelsOf(run(query, line))).toEqual(expected);
    for (const [name, value] of Object.entries(expected)) expect(run(query, line)?.label(name)).toBe(value);
  });

  it('appends _extracted to the name of a label or an attribute', () => {
    const entry = run('| logfmt | app_extracted = "2"', 'app=2 user=3', { app: 'api' }, { user: 'ann' });
    expect(entry?.fields()).toEqual({
      labels: new Map([['app', 'api']]),
      attributes: new Map(Object.entries({ user: 'ann', detected_level: 'unknown' })),
      parsed: new Map(Object.entries({ app_extracted: '2', user_extracted: '3' })),
    });
  });

  it('reports JSON that is nested too deeply', () => {
    for (const query of ['| json', '| json a', '| unpack'])
      expect(run(query, '{"a":'.repeat(100_000))?.label('__error_details__')).toContain('nested more deeply');
  });

  it('takes time linear in the number of stages to find the error', () => {
    expect(run(`${'| json | a > 0 '.repeat(40)} | __error__ = ""`, '{"a":1}')?.label('__error_details__')).toBe('');
  });

  it.each([
    ['| unpack', '{"_entry":"a\\nb"}', 'a\nb'],
    ['| unpack', '{"_entry":"a"', '{"_entry":"a"'],
    ['| unpack != "_entry"', '{"_entry":"a"}', 'a'],
    ['| decolorize |= "a red b"', 'a \u001b[1;31mred\u001b[0m\u001b[K b', 'a red b'],
    ['| decolorize', '[0m é \u001b[3', '[0m é \u001b[3'],
  ])('%s changes the line %j', (query, line, expected) => {
    expect(lineOf(run(query, line))).toBe(expected);
  });

  it.each([
    ['| json a="b..c"', 'JSON expression'],
    ['| json a="b[x]"', 'JSON expression'],
    ['| json a=""', 'JSON expression'],
    ['| regexp "(a)"', 'needs a named group'],
    ['| regexp "(?P<a>x)(?P<a>y)"', 'duplicate'],
    ['| pattern "<_> x"', 'no named capture'],
    ['| pattern "<a><b>"', 'two captures in a row'],
    ['| pattern "<a> <a>"', '<a> twice'],
  ])('refuses %s', (query, problem) => {
    expect(refusalOf(query)).toMatchObject({
      reason: 'QUERY_INVALID',
      message: expect.stringContaining(problem) as string,
    });
  });
});

describe('drop and keep', () => {
  it.each<[string, Values]>([
    ['| drop app, user, a', { b: '2' }],
    ['| drop app="web", a=~"1|2", b!="2"', { app: 'api', user: 'ann', b: '2' }],
    ['| keep user, a', { user: 'ann', a: '1' }],
    ['| keep app="api", a="2"', { app: 'api' }],
    ['| json | keep a', { a: '1', ...notJson }],
    ['| json | keep a | drop __error__="JSONParserErr"', { a: '1' }],
    ['| json | keep a | drop __error_details__', { a: '1', __error__: 'JSONParserErr' }],
    ['| keep a | b = ""', { a: '1' }],
    ['| keep a | logfmt', { a: '1', b: '2' }],
  ])('%s', (stages, expected) => {
    expect(labelsOf(run(`| logfmt ${stages}`, 'a=1 b=2', { app: 'api' }, { user: 'ann' }))).toEqual(expected);
  });
});

describe('detected_level', () => {
  it.each<[string, string, Values?, Values?]>([
    ['error', 'INFO x', { level: 'ERR' }],
    ['warn', 'INFO x', {}, { severity_text: 'Warning' }],
    ['info', 'INFO x', { level: 'loud' }],
    ['mine', 'INFO x', { level: 'error' }, { detected_level: 'mine' }],
    ['info', '{"msg":"ERROR in x", "level" : "INFO"}'],
    ['debug', '{"error":"none","log.level":"debug"}'],
    ['warn', 'msg="an ERROR" lvl=wrn'],
    ['info', 'msg="set \\" level=debug" level=info'],
    ['warn', '{"log":"ERROR level=warn"}'],
    ['fatal', 'ts=1 level="panic"'],
    ['info', '2024-03-09 22:05:07 INFO retried after an error'],
    ['error', '[Sat Mar 09] [error] no such file'],
    ['error', '[2024-03-09] app.ERROR: x'],
    ['warn', 'Warning: disk is full'],
    ['critical', 'x CRIT y'],
    ['error', 'read error.'],
    ['error', '\x1b[2m10:00\x1b[0m \x1b[1;31mERROR\x1b[0m no info'],
    ['warn', '[\x1b[33mwarn\x1b[m] slow'],
    ['unknown', 'GET /var/error.log error_count=0 error=none no-debug errors {"error":1}'],
    ['unknown', 'a stack trace for your information'],
    ['unknown', 'level='],
    ['unknown', ''],
  ])('%s for %s', (level, line, labels, attributes) => {
    const entry = run('{}', line, labels, attributes);
    expect([entry?.label('detected_level'), entry?.fields().attributes.get('detected_level')]).toEqual([level, level]);
  });
});
