import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import type { Parsing } from '../../../../src/server/pipelines/check-parsing.js';
import { Collected, defaults, limits, linesOf, processed, push } from './support.js';

const preset = (name: 'java' | 'python' | 'go'): Parsing => ({ multiline: { preset: name, timeoutMs: 1000 } });

// The files are the output of OpenJDK 17, Python 3.11 and Go. The patterns say where their programs began to write a record.
test.each([
  ['java', /\n(?=2026|WARN|INFO|ERROR|Exception in thread)/],
  ['python', /\n(?=INFO:|ERROR:|Exception in thread)/],
  ['go', /\n(?=2026|panic: |fatal error: |SIGQUIT)/],
] as const)('the preset %s joins real traces, with LF and with CRLF', async (name, boundary) => {
  const content = readFileSync(new URL(`testdata/${name}.txt`, import.meta.url), 'utf8');
  const expected = content.trimEnd().split(boundary);
  expect(expected.length).toBeGreaterThan(7);
  expect(await processed(preset(name), content)).toMatchObject({ texts: expected, losses: [] });
  expect((await processed(preset(name), content.replaceAll('\n', '\r\n'))).texts).toEqual(expected);
});

test.each(['java', 'python', 'go'] as const)('the preset %s leaves ordinary lines single', async (name) => {
  const lines = [
    'ready',
    '',
    'INFO: up',
    '  indented',
    '\tat the station',
    'example.com: one',
    'example.com: two',
    'Error: none',
  ];
  lines.push('done', 'main.run(1)', '{"a":1}', '', '', 'goroutine count is 3', '...', 'exit status 1', 'ValueError');
  expect((await processed(preset(name), `${lines.join('\n')}\n`)).texts).toEqual(lines);
});

test.each([
  [
    'java',
    'a blank line before the exception',
    ['ERROR failed\n\njava.io.IOException: x\n\tat A.b(A.java:1) ~[a.jar]\n\t... 3 common frames omitted'],
  ],
  [
    'java',
    'an exception without frames',
    ['ERROR a\njava.lang.NullPointerException', 'INFO b', 'ERROR c\na.BError\n\tat A.b(A.java:1)'],
  ],
  [
    'java',
    'many lines behind it',
    ['ERROR a\na.BException', ...Array.from({ length: 450 }, (_, index) => `INFO ${index}`)],
  ],
  ['java', "a logger's name first", ['INFO a', 'com.shop.Orders: failed\njava.lang.Error\n\tat A.b(A.java:1)']],
  ['java', 'two traces in a row', ['a.BError\n\tat A.b(A.java:1)', 'a.CError\n\tat A.b(A.java:1)']],
  [
    'python',
    'a blank line behind the trace',
    ['Traceback (most recent call last):\n  File "a", line 1\nKeyError: 1', '', 'next'],
  ],
  [
    'go',
    "a logger's own stack",
    ['ERROR\tfailed now\nmain.run\n\t/src/main.go:12\nruntime.main\n\t/go/proc.go:250', 'ready', 'INFO b'],
  ],
  ['go', 'go run', ['panic: x\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:3 +0x1\nexit status 2', 'next line']],
] as const)('%s: %s', async (name, _, records) => {
  expect((await processed(preset(name), records.join('\n'))).texts).toEqual(records);
});

test('a start pattern joins all other lines, and a parser sees the whole record', async () => {
  const parsing: Parsing = {
    multiline: { start: String.raw`^\[\d+\]`, timeoutMs: 1000 },
    parser: { type: 'regex', pattern: String.raw`^\[(?P<id>\d+)\] (?<message>.*)` },
  };
  const { texts, fields } = await processed(parsing, ['before\nit\n[1] a\n\n b [2]\n', 'c\n[3] d']);
  expect(texts).toEqual(['before\nit', '[1] a\n\n b [2]\nc', '[3] d']);
  expect(fields.slice(1)).toEqual([
    { id: '1', message: 'a\n\n b [2]\nc' },
    { id: '3', message: 'd' },
  ]);
});

test('a trace over the limit goes on in further records, and nothing is missing', async () => {
  const content = `failed\njava.lang.StackOverflowError${'\n\tat Shop.load(Shop.java:5)'.repeat(200)}`;
  const { texts, losses } = await processed(preset('java'), content, { limits: { ...limits, recordBytes: 2000 } });
  expect([texts.length, texts.join('\n'), losses]).toEqual([4, content, []]);
});

test.each([[['java', 'python']], ['Go, java,python'], [{ preset: ['python', 'go'] }]])(
  'the list %j joins each trace as its own preset does, also across restarts',
  async (multiline) => {
    const pipeline = parsePipeline({ name: 'a', topic: 'a', files: '/a', multiline });
    const [contents, expected]: [string[], string[]] = [[], []];
    for (const name of [pipeline.multiline!.preset!].flat()) {
      contents.push(`2026-01-31 next\n${readFileSync(new URL(`testdata/${name}.txt`, import.meta.url), 'utf8')}`);
      expected.push(...(await processed(preset(name), contents.at(-1)!)).texts);
    }
    expect(contents.length).toBeGreaterThan(1);
    const [create, out] = [await loadProcessor(pipeline), new Collected()];
    let processor = create(defaults);
    for (const line of linesOf(contents.join(''))) {
      processor = create({ ...defaults, state: processor.state() });
      push(processor, line, out);
    }
    processor.flush(out, true);
    expect(out.texts).toEqual(expected);
  },
);

test('in a list, a trace does not take the lines that only another preset has doubted', async () => {
  const trace = 'Traceback (most recent call last):\n  File "a.py", line 1\nKeyError: 1';
  const parsing: Parsing = { multiline: { preset: ['java', 'python', 'go'], timeoutMs: 1000 } };
  expect((await processed(parsing, `up\nready\n${trace}`)).texts).toEqual(['up', `ready\n${trace}`]);
});
