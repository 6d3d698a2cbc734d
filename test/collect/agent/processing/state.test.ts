import fc from 'fast-check';
import { expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import type { Parsing } from '../../../../src/server/pipelines/check-parsing.js';
import { rounds } from '../../../support/rounds.js';
import { Collected, containerTime, defaults, limits, linesOf, piece, processed, push } from './support.js';

const timeoutMs = 1000;
const java: Parsing = { multiline: { preset: 'java', timeoutMs } };
const common = ['', 'INFO a', 'word', '  more', 'é'.repeat(90), 'x'.repeat(700)];
const kinds: [string, Parsing, string[]][] = [
  ['plain', {}, []],
  ['java', java, ['a.BError: x', 'a.B', '\tat A.b(A.java:1)', 'Caused by: a.C']],
  [
    'python',
    { multiline: { preset: 'python', timeoutMs } },
    [
      'Traceback (most recent call last):',
      'KeyError: 1',
      'The above exception was the direct cause of the following exception:',
    ],
  ],
  [
    'go',
    { multiline: { preset: 'go', timeoutMs } },
    ['panic: x', 'goroutine 1 [running]:', 'main.main()', '\t/a.go:1'],
  ],
  ['pattern', { multiline: { start: '^[I{]', timeoutMs }, parser: { type: 'json' } }, ['{"a":', '1}']],
  ['csv', { parser: { type: 'csv' } }, ['a,b', 'a;c', '1,2', '3;4', '1,"x', 'y"', '"a', 'b",c']],
  [
    'headers',
    { parser: { type: 'csv' } },
    ['p,q', 'id,text', 'text,id', '1,2', '1 2', 'sep=;', 'p;q', '#Fields: p q', '# p, q'],
  ],
  ['words', { parser: { type: 'csv' } }, ['user,action', 'ann,in', 'bob,in', 'eve,out', 'Ort,Art']],
  ['json', { parser: { type: 'json' } }, ['{', ' "a": 1', '}', '[', ']', '{"a":1},', '{"a":', '{"a":2}']],
  ['named columns', { parser: { type: 'csv', columns: ['a', 'b'] } }, ['a,b', '1,2', '3;4', '1;"x', 'y"']],
];
const small = { ...limits, recordBytes: 600 };

test.each(kinds)('%s: saving and restoring anywhere changes no record', async (_, parsing, own) => {
  const factory = await loadProcessor(parsing);
  const step = fc.record({
    text: fc.constantFrom(...common, ...own, ...own),
    stream: fc.constantFrom('stdout', 'stdout', 'stderr'),
    isPartial: fc.constantFrom(false, false, false, true),
    before: fc.constantFrom('rotate', 'flush', ...Array.from({ length: 15 }, () => '')),
    isRestored: fc.boolean(),
  });
  const formats = fc.constantFrom('plain', 'plain', 'docker', 'cri');
  const property = fc.property(formats, fc.array(step, { maxLength: 30, size: 'max' }), (format, steps) => {
    const options = { ...defaults, format, limits: small };
    const run = (restores: boolean): unknown => {
      const out = new Collected(small);
      let processor = factory(options);
      processor.beginFile();
      for (const [index, { text, stream, isPartial, before, isRestored }] of steps.entries()) {
        if (before === 'rotate') processor.beginFile();
        if (before === 'flush') processor.flush(out, false);
        if (restores && isRestored) processor = factory({ ...options, state: processor.state() });
        const line =
          format === 'plain' ? `${text}\n` : piece(format, stream, isPartial ? text : `${text}\n`, index >> 1);
        push(processor, { ...linesOf(line, small.recordBytes)[0]!, offset: index }, out);
      }
      if (restores) processor = factory({ ...options, state: processor.state() });
      processor.flush(out, true);
      return [out.records, out.losses];
    };
    expect(run(true)).toEqual(run(false));
  });
  fc.assert(property, { numRuns: rounds(40, 2000) });
});

test.each(kinds.slice(1, 5))('%s: every line is in one record, in order', async (_, parsing, own) => {
  const lines = fc.array(fc.constantFrom(...common.slice(0, -1), ...own), { minLength: 1, maxLength: 40, size: 'max' });
  const property = fc.asyncProperty(lines, async (texts) => {
    expect((await processed(parsing, `${texts.join('\n')}\n`, { limits: small })).texts.join('\n')).toBe(
      texts.join('\n'),
    );
  });
  await fc.assert(property, { numRuns: rounds(30, 2000) });
});

const held =
  piece('cri', 'stderr', 'failed\n', 1) + piece('cri', 'stderr', 'a.B\n', 2) + piece('cri', 'stdout', 'ha', 2);
/** Version 1 of the state, as `java` leaves it behind `held`. */
const golden = Buffer.from(
  'AcrLt3UBAAGGAQAIBxQZtQXPjxgAAmhhAAAAAggHFBm1Bc+PGAAMAAIvAAgHSn55Bc+PGAAGZmFpbGVkWwAIBxQZtQXPjxgAA2EuQg==',
  'base64',
);

test('the state keeps its format, and is the same buffer while nothing changes', async () => {
  const processor = (await loadProcessor(java))({ ...defaults, format: 'cri' });
  expect(processor.state()).toBeUndefined();
  for (const line of linesOf(held)) push(processor, line, new Collected());
  const state = processor.state();
  expect(state?.toString('base64')).toBe(golden.toString('base64'));
  processor.beginFile();
  expect(processor.state()).toBe(state);
});

test('what another configuration held is written first, and stays in the checkpoint until then', async () => {
  const processor = (await loadProcessor({}))({ ...defaults, format: 'cri', state: golden });
  expect([processor.flushAfterMs, processor.state()]).toEqual([0, golden]);
  expect(
    (await processed({}, piece('cri', 'stdout', 'lf\n', 3), { format: 'cri', state: golden })).records,
  ).toMatchObject([
    { text: 'failed', labels: { stream: 'stderr' }, timeNanos: containerTime(1) },
    { text: 'a.B', labels: { stream: 'stderr' }, timeNanos: containerTime(2) },
    { text: 'half', labels: { stream: 'stdout' }, timeNanos: containerTime(2) },
  ]);
  expect((await processed(java, 'next', { state: golden })).texts).toEqual(['ha', 'failed', 'a.B', 'next']);
});

test('a state that cannot be read is reported', async () => {
  for (const state of [golden.subarray(0, -1), Buffer.of(2, 0)])
    expect(await processed(java, 'next', { state })).toMatchObject({
      texts: ['next'],
      losses: [{ cause: 'damaged', bytes: state.length }],
    });
});
