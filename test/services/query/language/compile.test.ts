import fc from 'fast-check';
import { expect, test } from 'vitest';
import { compileText, treeOf } from '../../../../src/services/query/language/compile.js';
import { parseSearch } from '../../../../src/services/query/language/parse.js';
import type { SearchTree } from '../../../../src/services/query/language/terms.js';
import { formatQuery } from '../../../../src/services/query/logql/format.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { keywords } from '../../../../src/services/query/logql/words.js';
import { rounds } from '../../../support/rounds.js';

function shown(tree: SearchTree): string {
  if ('parts' in tree) return `${tree.type}(${tree.parts.map(shown).join(', ')})`;
  if (tree.type === 'pair') return `‹${tree.value}›`;
  if ('hasWildcards' in tree) return `like(${tree.value})`;
  return tree.type === 'text' ? `«${tree.value}»` : `${tree.name} ${tree.operator} ${tree.value}`;
}

function parsed(search: string): SearchTree {
  expect(compileText(search).mode).toBe('search');
  return treeOf(parseSearch(search));
}

/** `name:value` is also text where the field is missing. That part is shown as a `+` after the field's test. */
const meaningOf = (search: string): string =>
  shown(parsed(search)).replaceAll(
    /(or\()?([\w.]+) = ([^,]*), and\(\2 (?:= |=~ \|[^‹]+), ‹[^›]+›\)(\))?/g,
    (_, open = '', name, value, close = '') =>
      open && close ? `${name} = ${value}+` : `${open}${name} = ${value}+${close}`,
  );

test.each([
  ...String.raw`https://example.com/a?b=1&c=(2) 12:30:05 2026-01-31T12:00:00Z 2026-01-31 502 ::1 fe80::1 2001:db8::1 [::1]:80
    10.0.0.1:5432 /var/log/app.log C:\logs\a.txt std::vector --flag --port=80 -1 foo(bar) foo() () error:
    List<String> a->b a=>b YWJj== "status":502 {"a":1} ann@example.com or NOTICE - *** */* #42 $5 :) (half 急須`.split(
    /\s+/,
  ),
])('%s is text', (text) => {
  expect(meaningOf(text)).toBe(`«${text}»`);
  if (!['(half', ':)'].includes(text)) expect(meaningOf(`(x OR ${text})`)).toBe(`or(«x», «${text}»)`);
});

test.each([
  ...['Stock.java:88', 'localhost:8080', 'db-1:5432', 'fd00:1::2', 'aa:bb:cc:dd:ee:ff', 'arn:aws:s3:::logs'],
  ...['git@example.com:a/b.git', 'q=lamp&page=2', 'code = Unavailable', "user='root'", '{pid=5}'],
  ...['状态:失败', 'città=Roma', 'स्थिति:ठीक', 'src/main.go:88'],
])('%s is a field or text', (text) => {
  expect(parsed(text)).toMatchObject({ type: 'or', parts: [{ type: 'field' }, { value: text }] });
});

test.each([
  ['', 'and()'],
  ['*', 'and()'],
  ['error: x', 'or(error = x, and(«error:», «x»))'],
  ['-status : "a b"', 'not(or(status = a b, and(«status :», «a b»)))'],
  ['took: >=2s', 'or(took >= 2s, and(«took:», «>=2s»))'],
  ['status: (502 OR 503) x: (a b)', 'and(or(status = 502, status = 503), «x:», «a», «b»)'],
  ['a: -b c: d:1 e: OR f', 'or(and(«a:», not(«b»), «c:», d = 1+, «e:»), «f»)'],
  [
    '_exists_:user -_exists_:(a OR b)',
    'and(or(not(user = ), user empty ), not(or(not(a = ), a empty , not(b = ), b empty )))',
  ],
  ['time* -*Error "a*" (*Server).Serve', 'and(like(time*), not(like(*Error)), «a*», like((*Server).Serve))'],
  ['a:1 app.kubernetes.io/name==shop', 'and(a = 1+, app.kubernetes.io/name = shop)'],
  ['topic=a topic:b', 'and(or(topic = a, ‹topic=a›), topic = b)'],
  ['"a - "GET /" 200 "-" (x)" -"{"a":1}"', 'and(«a - "GET /" 200 "-" (x)», not(«{"a":1}»))'],
  ['"5" disk -a"', '«5" disk -a»'],
  ['"status":502 "a b" "user":"ann"', 'and(«"status":502», «a b», «"user":"ann"»)'],
  ['ruser= rhost=a', 'and(«ruser=», or(rhost = a, ‹rhost=a›, and(rhost = , ‹rhost=a›)))'],
  ['foo(a, b)', 'and(«foo(a,», «b)»)'],
  ['failed (111: refused), again', 'and(«failed», «(111:», «refused),», «again»)'],
  ['“timed out” -„a b“', 'and(«timed out», not(«a b»))'],
  ['"status=502" "OR" "a (b"', 'and(«status=502», «OR», «a (b»)'],
  ['a b OR c AND NOT d', 'or(and(«a», «b»), and(«c», not(«d»)))'],
  ['-(a OR b) NOT(c) ((d))', 'and(not(or(«a», «b»)), not(«c»), «d»)'],
  ['(a)OR(b)', 'or(«a», «b»)'],
  ['a:1 b="2" c==3 d!=4 e != 5', 'and(a = 1+, b = 2+, c = 3, not(d = 4+), not(e = 5+))'],
  ['a>=1 b:<2.5 c > 1s d<=2MB', 'and(a >= 1, b < 2.5, c > 1s, d <= 2MB)'],
  ['a:* b:x.* c:"*" -d:*', 'and(not(a = ), b =~ x\\..*, c = *+, d = )'],
  [String.raw`msg:"a \"b\"" p=~"\d+"`, String.raw`and(msg = a "b"+, p =~ \d+)`],
  ['status:(404 OR >=500) x', 'and(or(status = 404, status >= 500), «x»)'],
  ['Level:WARNING level:30', 'and(detected_level = warn, level = 30)'],
  ['level:SEVERE', 'and(detected_level = error, «severe»)'],
  ['404 NOT FOUND NOT GET', 'and(«404», «NOT», «FOUND», not(«GET»))'],
  ['耗时>500 статус:(a OR b)', 'and(耗时 > 500, or(статус = a, статус = b))'],
  ['http.status:502', 'http.status = 502+'],
  [
    String.raw`"user \"bob\" failed" "C:\new\"`,
    String.raw`and(or(«user "bob" failed», «user \"bob\" failed»), «C:\new\»)`,
  ],
  ['level>warn', 'detected_level =~ error|critical|fatal'],
  ['{app=checkout} x', 'and(or(app = checkout, «{app=checkout}»), «x»)'],
])('%s means %s', (search, meaning) => expect(meaningOf(search)).toBe(meaning));

test.each([
  ['timeout OR', 9, 'needs a term after'],
  ['level:error | json', 13, 'no stage'],
  ['status:(500 502)', 12, 'one value'],
  ['AND a', 1, 'needs a term before'],
  ['😀 (a OR b', 3, 'not closed'],
  ['(status>=500', 1, 'not closed'],
  ['(status>=', 1, 'not closed'],
  ['a OR b)', 7, 'closes nothing'],
  ['a "timed out', 3, 'quote is not closed'],
  ['status>=', 9, 'must follow'],
  ['status>=abc', 9, 'takes a number'],
  ['level>loud', 7, 'one of trace'],
  ['status:[500 TO 599]', 8, 'two comparisons'],
  ['a=~"("', 4, 'regular expression'],
  ['{a="b"} |= c', 12, 'Write a string'],
  ['| json | a=b', 12, 'Write a string'],
  ['sum(rate({a=b}[5m]))', 13, 'A selector is written'],
  [`${'NOT '.repeat(20)}a`, 65, 'nested'],
  ['a '.repeat(400), 1, 'exceeds a limit'],
])('mistake %#: %s', (search, column, problem) => {
  expect(() => compileText(search)).toThrow(new RegExp(`^Line 1, column ${column} .*${problem}`));
});

test('LogQL stays as it is', () => {
  for (const query of ['{}', '# all\n({a="b"} |= "c")', '{ # x\n a="b"}'])
    expect(compileText(query)).toMatchObject({ mode: 'logql', query });
  for (const query of ['vector(1)', '2 * SUM(rate({} [5m]))'])
    expect(compileText(query)).toMatchObject({ mode: 'metric', query });
  expect(compileText('1 + 1', true).mode).toBe('metric');
  expect(compileText('|= "a"').query).toBe('{}|= "a"');
});

test('each condition takes its cheapest form', () => {
  expect(compileText('http.status>=500 (a OR b) -c topic:web level:error')).toMatchObject({
    query:
      '{topic="web", detected_level="error"} |~ plain anywhere "(?i)a" or "(?i)b" !~ plain anywhere "(?i)c"' +
      ' | json | logfmt | drop __error__ | field("http.status") >= 500',
    words: ['a', 'b'],
    fields: ['http_status', 'topic', 'detected_level'],
  });
});

test('while a node is older, a search has nothing that it lacks', () => {
  expect(compileText('a -status:502', false, 4).query).toBe(
    '{} |~ anywhere "(?i)a" | json | logfmt | drop __error__ | status!="502"',
  );
});

test.each([
  ['java -Xmx2g', '-Xmx2g is read as an exclusion', '"java -Xmx2g"'],
  ['a="b" c', 'a="b" is read as a test of a field', String.raw`"a=\"b\" c"`],
  ['GET -404', '-404 is read as text', 'GET NOT 404'],
  ['(a NOT ALLOWED) b', 'NOT ALLOWED', '(a -ALLOWED) b'],
])('%s has another meaning', (text, message, search) => {
  const meaning = { message: expect.stringContaining(message) as string, search };
  expect(compileText(text).otherMeanings).toMatchObject([meaning]);
});

test.each(['', 'a OR b', '"a -b"', 'error: x*', '--flag -> -', 'db-1:5432', '{a="b"}'])(
  '%j has one meaning',
  (text) => {
    expect(compileText(text).otherMeanings).toEqual([]);
  },
);

test("a field may have the name of one of LogQL's words", () => {
  for (const name of [...keywords, 'anywhere', 'field']) {
    const search = `${name}!=a ${name}>1 (x OR ${name}:b OR -${name}<1)`;
    const [query = '', older = ''] = [5, 4].map((nodeLevel) => compileText(search, false, nodeLevel).query);
    expect(JSON.stringify(parseQuery(query)).split(`"key":"${name}"`), query).toHaveLength(7);
    expect(JSON.stringify(parseQuery(older)).split(`"name":"${name}"`), older).toHaveLength(6);
  }
});

test('beside a node of 0.4.0, a name is a label, or text if it is beyond ASCII', () => {
  const older = (search: string): ReturnType<typeof compileText> => compileText(search, false, 4);
  expect(older('http.status>=500 耗时>5').query).toBe(
    '{} |~ anywhere "(?i)耗时>5" | json | logfmt | drop __error__ | http_status >= 500 | __error__=""',
  );
  for (const text of ['错误:超时', 'größe=5']) expect(older(text).query).toBe(`{} |~ anywhere "(?i)${text}"`);
  for (const search of ['-错误: 超时', '错误:(a OR b)', 'größe >= 5 a=b', '{a=b} имя!=x message:x', '-a/b=c x*']) {
    const { query, otherMeanings } = older(search);
    for (const each of [query, ...otherMeanings.map(({ missedQuery }) => missedQuery)])
      expect(each, search).not.toMatch(/field\(|plain/);
  }
  expect(() => older('_exists_:错误')).toThrow('needs feature level 5');
});

test('beside a node of 0.5.0, a range and an empty value are compared as text', () => {
  expect(compileText('src:10.0.0.0/8 user:"" _exists_:id', false, 5).query).toMatch(
    /field\("src"\)="10.0.0.0\/8".*field\("user"\)="".*\| field\("id"\)!=""$/,
  );
});

test('ip() and empty() of a field keep their sign when they are formatted', () => {
  const query =
    '{}\n  | field("a") = ip("::/0") or field("b") != ip("::1") or field("c") = empty() or field("d") != empty()';
  expect(formatQuery(parseQuery(query))).toBe(query);
  expect(formatQuery(parseQuery('{} | not field("a") = ip("::1") | not field("b") != empty()'))).toBe(
    '{} | field("a") != ip("::1") | field("b") = empty()',
  );
  for (const wrong of ['{} | a = empty()', '{} |= empty()', '{} | field("a") =~ empty()', '{field("a") = empty()}'])
    expect(() => parseQuery(wrong), wrong).toThrow();
});

test('field() belongs only in a label filter, and after = in label_format', () => {
  expect(formatQuery(parseQuery('{} | label_format a=field(`é`),b=a'))).toBe('{} | label_format a=field("é"), b=a');
  const query = '{} | field("a.b")!="c" or not field("d") > 1s and field("é")=~"f"';
  expect(formatQuery(parseQuery(query))).toBe(query);
  expect(formatQuery(parseQuery('{} | not field(`a`)!="b" field("c") != 1 field="d" not="e"'))).toBe(
    '{} | field("a")="b" and not field("c") == 1 and field="d" and not="e"',
  );
  for (const wrong of [
    ...['{field("a")="b"}', '{} | drop field("a")', '{} | json field("a")="b"'],
    ...['{} | label_format field("a")=b', '{} | label_format a=not field("b")', 'sum by (field("a")) (rate({} [1m]))'],
    ...['sum_over_time({} | unwrap field("a") [1m])', 'sum_over_time({} | unwrap a | field("b")="c" [1m])'],
  ])
    expect(() => parseQuery(wrong), wrong).toThrow('belongs in a label filter');
});

test('a condition on the line belongs only in a label filter', () => {
  const query = '{} | a="b" or __line__ =~ anywhere "c" and __line__ !~ plain decoded "d" != plain anywhere "e"';
  expect(formatQuery(parseQuery(query))).toBe(query);
  const line = '__line__ =~ anywhere "c"';
  for (const wrong of [`{${line}}`, `{} | drop ${line}`, `sum_over_time({} | unwrap a | ${line} [1m])`])
    expect(() => parseQuery(wrong)).toThrow('belongs to a line filter');
});

test('any text compiles, or its mistake has a place', () => {
  const piece = fc.constantFrom(
    ...'a level 1 1s OR NOT AND ( ) ( ) " “ \' ` \\ - : = != > =~ * { } # \0 é'.split(' '),
    ' ',
    ' ',
    '\n',
  );
  const property = fc.property(fc.array(piece, { maxLength: 12 }), (pieces) => {
    try {
      parseQuery(compileText(pieces.join('')).query);
    } catch (error) {
      expect((error as Error).message).toMatch(/^Line \d+, column \d+ of the query: (?!The search exceeds)/);
    }
  });
  fc.assert(property, { numRuns: rounds(300, 3000) });
});
