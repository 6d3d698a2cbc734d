/** The rules in a decoder, without a node. */
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { UserRegexp } from '../../../src/lib/parsers/pattern.js';
import { compileRedaction } from '../../../src/server/pipelines/check-parsing.js';
import { Redactor } from '../../../src/server/pipelines/redactor.js';
import { escapeDepth, Prefilter } from '../../../src/services/ingest-rules/prefilter.js';
import { writeFittingValue } from '../../../src/services/protocols/common/fitting.js';
import { keepUnread } from '../../../src/services/protocols/common/malformed.js';
import { rounds } from '../../support/rounds.js';
import { line, run, setsOf, type Write } from './decoder.js';

const password = 'password=(?<value>[^\\s"]+)';
const card = '\\b\\d{4}(-\\d{4}){3}\\b';

const masks = [{ mask: [password, card, 'contraseña=(?<value>\\S+)'] }];

test.each([
  ['a password=hunter2 b', 'a password=*** b'],
  ['密码 password=hunter2 好', '密码 password=*** 好'],
  [String.raw`{"url":"/?password\u003dhunter\u0032"}`, String.raw`{"url":"/?password\u003d***"}`],
  [String.raw`{"log":"{\"a\":\"x\\n4111-1111-1111-1111\"}"}`, String.raw`{"log":"{\"a\":\"x\\n***\"}"}`],
  ['{"user": {"password" : "hunter2"}, "n": 1}', '{"user": {"password" : "***"}, "n": 1}'],
  ['{"broken:1,"password":"hunter2', '{"broken:1,"password":"***'],
  [Buffer.from('contraseña=hunter2', 'latin1'), '***'],
  ['{"password":["hunter2", 7],"a":["b"]}', '{"password":["***", "***"],"a":["b"]}'],
  ['12:00 stdout F {"password":"hunter2"}', '12:00 stdout F {"password":"***"}'],
  [String.raw`{"body":"{\"password\":\"hunter2\"}"}`, String.raw`{"body":"{\"password\":\"***\"}"}`],
  ['nothing to hide', 'nothing to hide'],
])('%s is stored as %s', async (given, text) => {
  expect((await run(masks, [line(given)])).records).toMatchObject([{ text, timestamp: 7n }]);
});

test('masks reach attributes, labels, their names and marks, and count records', async () => {
  const fields = { password: 'hunter2', list: '[{"password":"hunter2"}]', 'cards.4111-1111-1111-1111': 'ok', n: '1' };
  const masked = { password: '***', list: '[{"password":"***"}]', 'cards.***': 'ok', n: '1' };
  const { records, ruled, remarks } = await run(masks, [
    line('a', fields),
    line('b', {}, fields),
    line('c', {}, fields),
    (out) => keepUnread(out, Buffer.from('{ password=hunter2'), 'what is password=hunter2'),
    (out) => keepUnread(out, Buffer.from('\n\x08password\x12\x07hunter2'), 'malformed'),
  ]);
  expect(records).toMatchObject([
    { attributes: masked },
    { labels: masked },
    { labels: masked },
    { text: '{ password=***', attributes: { parse_error: 'what is password=***' } },
    { text: '***', attributes: { parse_error: expect.stringContaining('masked whole') as unknown } },
  ]);
  expect(JSON.stringify(remarks)).not.toContain('hunter2');
  expect(ruled?.counts.map(({ rule, records: count }) => `${rule} ${count}`)).toEqual(['mask[0] 4', 'mask[1] 3']);
});

test('a mask that is written for the JSON of a sender finds a field that was taken out of it', async () => {
  const mask = ['"password": "(?<value>[^"]*)"', '"pin":(?<value>\\d+)'];
  const { records } = await run(
    [{ mask }],
    [line('a', { 'user.password': 'x', 'all.pin': '[1, 2]', pin: '1234', spin: '1' })],
  );
  expect(records[0]?.attributes).toEqual({
    'user.password': '***',
    'all.pin': '["***", "***"]',
    pin: '***',
    spin: '1',
  });
});

test('an attribute that resembles the one before it is looked at anew', async () => {
  const long = 'x'.repeat(200);
  const given = [
    { passport: 'a' },
    { password: 'a' },
    { a: `${long} passport=a` },
    { a: `${long} password=a` },
    { a: '4111-1111-1111-11112' },
    { a: '4111-1111-1111-1111' },
  ];
  const { records } = await run(
    masks,
    given.map((attributes) => line('', attributes)),
  );
  expect(records.map(({ attributeList }) => attributeList.join().endsWith('***'))).toEqual([
    false,
    true,
    false,
    true,
    false,
    true,
  ]);
});

test('half a secret is not stored where a line is cut, or never ends', async () => {
  const cut: Write = (out) => {
    out.begin();
    writeFittingValue(out, Buffer.from(`${'x'.repeat(20_000)} 4111-1111-11`), 0, 7);
    out.end();
  };
  const { records } = await run(masks, [
    cut,
    line('card 4111-1111-11', { unfinished: 'true' }),
    (out) => void (out.isBodyCut = true),
    line('card 4111-1111-11'),
  ]);
  expect(records).toMatchObject([
    { text: 'x'.repeat(20_013 - 8192), attributes: { truncated_bytes: `${8192 + 7}` } },
    { text: 'card ***' },
    { text: 'card ***' },
  ]);
});

test('a record that its masks make too long is cut and marked', async () => {
  const { records } = await run([{ mask: { pattern: 'x', with: '#'.repeat(100) } }], [line('x '.repeat(500))]);
  expect(records).toMatchObject([
    { attributes: { parse_error: expect.stringContaining('masks made it longer') as unknown } },
  ]);
});

test('a pattern that backtracks ends, and a search for all matches is given up', async () => {
  const text = `${'a'.repeat(3000)}!`;
  expect((await run([{ mask: '(a+)+$|!', drop: '(a|aa)+b' }], [line(text)])).texts).toEqual([text.replace('!', '***')]);
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 500));
  onTestFinished(() => clock.mockRestore());
  expect((await run([{ mask: 'a*b|a' }], [line(text)])).records).toMatchObject([
    { text: '***', attributes: { parse_error: 'masked whole, because mask[0] of rule set a took too long' } },
  ]);
});

test('drops go by pattern, label, attribute and field, and count as accepted', async () => {
  const { texts, accepted } = await run(
    [{ drop: ['^GET /healthz', { where: { log_level: ['debug', 'tr*'] } }] }],
    [
      line('GET /healthz'),
      line('a', {}, { 'log.level': 'debug' }),
      line('b', { log_level: 'trace' }),
      line('{"log":{"level":"debug"}}'),
      line('no GET /healthz', { log_level: 'info' }),
    ],
  );
  expect([texts, accepted]).toEqual([['no GET /healthz'], 5]);
});

test('a routed record gets the masks of both topics, and one that cannot be routed stays with a mark', async () => {
  const sets = [
    { mask: card, drop: 'noise', route: { to: '{team}' } },
    { name: 'b', topics: 'shop', mask: password, route: { to: 'further' } },
  ];
  const teams = ['shop', 'full', 'a b', 'logboom.audit', '4111-1111-1111-1111', ''];
  const writes = teams.map((team) => line('password=x 4111-1111-1111-1111', { team }, { host: 'one' }));
  const first = await run(sets, [...writes, line('noise', { team: 'dropped' })]);
  expect([first.records, [...first.ruled!.missing.keys()]]).toEqual([[], ['shop', 'full']]);
  const { records } = await run(sets, writes, { shop: { firstShard: 256, shardCount: 1 }, full: 'no room' });
  expect(records.map(({ shard, text, attributes }) => [shard, text, attributes['parse_error']])).toEqual([
    [0, 'password=x ***', 'not routed to full: no room'],
    [0, 'password=x ***', expect.stringContaining('valid name')],
    [0, 'password=x ***', expect.stringContaining('system topics')],
    [0, 'password=x ***', expect.stringContaining('which is masked')],
    [0, 'password=x ***', undefined],
    [256, 'password=*** ***', undefined],
  ]);
});

test.each([
  ['team=(?<value>[^,]*),', 'sold by team=shop qty=1', 'sold by team=shop, qty=1'],
  ['login team=(?<value>\\w+)', 'logout team=shop', 'login team=shop'],
  ['"secret":true,"team":"(?<value>\\w+)', '{"secret":false,"team":"shop"}', '{"secret":true,"team":"shop"}'],
])('a route does not name a topic after text that the mask %s hides in the line', async (mask, open, secret) => {
  const sets = [{ mask, route: { to: '{team}' } }];
  expect([...(await run(sets, [line(secret)])).ruled!.missing.keys()]).toEqual([]);
  const writes = [line(secret), line(open), line(secret), line(secret, { team: 'shop' })];
  const { records } = await run(sets, writes, { shop: { firstShard: 256, shardCount: 1 } });
  const masked = secret.replace('shop', '***');
  const refusal = 'not routed to a topic: its name would show team, which is masked';
  expect(records.map(({ shard, text, attributes }) => [shard, text, attributes['parse_error']])).toEqual([
    [0, masked, refusal],
    [0, masked, refusal],
    [256, open, undefined],
    [256, masked, undefined],
  ]);
});

test.each([
  [{}, 'needs "drop", "mask" or "route"'],
  [{ drop: 'a', allWriters: true }, 'applies only to masks'],
  [{ drop: 'a|' }, 'matches every line'],
  [{ drop: { where: { status: '>=500' } } }, 'looks like a comparison'],
  [{ route: { where: { level: '!=info' }, to: 'a' } }, 'looks like a comparison'],
  [{ drop: { where: {} } }, 'needs a label or field'],
  [{ mask: ['a', '(?=b)'] }, 'rules[0].mask[1]: the regular expression has a look-around'],
  [{ route: { to: 'logboom.{a}' } }, 'system topics'],
  [{ route: { to: 'a-${b}' } }, 'must name a label or field'],
  [{ mask: 'a', topics: '*-prod' }, 'only at its end'],
])('%j is refused', (set, message) => {
  expect(() => setsOf(set)).toThrow(message);
});

test('the prefilter rules out nothing that masks would change', () => {
  const atoms = [
    ':',
    ' ',
    'a',
    'b+',
    '\\d',
    '\\b',
    '^',
    '$',
    '.',
    '\\S',
    '=',
    '"',
    'é',
    '(?i:k)',
    '[^a]',
    '\\W',
    '[^[:ascii:]]',
    '\\n',
    '":"',
  ];
  const pieces = ['.', 'a', 'b', '1', ' ', '=', '"', 'é', '😀', '\u212a', '\0', '\\', '\\u0061', '\\n', '\x1a'];
  const joined = (parts: string[], minLength: number) =>
    fc.array(fc.constantFrom(...parts), { minLength, maxLength: 4 }).map((chosen) => chosen.join(''));
  const fields = fc.array(fc.tuple(joined(pieces, 0), joined(pieces, 0)), { minLength: 30, maxLength: 30 });
  let ruledOut = 0;
  const check = (patterns: string[], given: [string, string][]): void => {
    const rules = compileRedaction({ mask: patterns.map((pattern) => ({ pattern, replacement: '#' })) })!;
    const redactor = new Redactor(rules, { droppedRecords: 0, maskedMatches: 0 }, { escapeDepth, fieldsIn: () => [] });
    const prefilter = new Prefilter(rules.mask.map(({ pattern }) => pattern.program));
    for (const [name, value] of given) {
      const [bytes, middle] = [Buffer.from(name + value), Buffer.byteLength(name)];
      if (!prefilter.mayMatch(bytes, 0, bytes.length)) expect(redactor.maskText(name + value)).toBe(name + value);
      if (prefilter.mayMatchField(bytes, 0, middle, middle, bytes.length)) continue;
      ruledOut += 1;
      expect([redactor.maskText(name), redactor.maskField(name, Buffer.from(value)).bytes.toString()]).toEqual([
        name,
        value,
      ]);
    }
  };
  fc.assert(fc.property(fc.array(joined(atoms, 2), { minLength: 1, maxLength: 3 }), fields, check), {
    numRuns: rounds(100, 1000),
  });
  expect(ruledOut).toBeGreaterThan(100);
});

test('patterns that are too large for one DFA still rule texts out', () => {
  const prefilter = new Prefilter(['a{600}', 'b{600}|c'].map((source) => new UserRegexp(source).program));
  expect(['ab', 'c'].map((text) => prefilter.mayMatch(Buffer.from(text), 0, text.length))).toEqual([false, true]);
});
