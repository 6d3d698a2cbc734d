import { describe, expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { Collected, containerTime, defaults, limits, linesOf, nanosOf, piece, processed, push } from './support.js';

describe.each(['docker', 'cri'] as const)('the format %s', (format) => {
  const [out, err] = ['stdout', 'stderr'].map(
    (stream) => (text: string, second?: number) => piece(format, stream, text, second),
  ) as [(text: string, second?: number) => string, (text: string, second?: number) => string];
  const java = { multiline: { preset: 'java', timeoutMs: 1000 } } as const;

  test('joins partial lines for each output, across a rotation, with the time of the first', async () => {
    const files = [out('a "é', 1) + err('x', 2) + err('y\r\n', 3) + out(' b', 4), out('\n', 5) + out('\n', 6)];
    const { records, losses } = await processed({}, files, { format });
    expect(records.map(({ labels, text, timeNanos }) => [labels, text, timeNanos])).toEqual([
      [{ host: 'a', stream: 'stderr' }, 'xy', containerTime(2)],
      [{ host: 'a', stream: 'stdout' }, 'a "é b', containerTime(1)],
      [{ host: 'a', stream: 'stdout' }, '', containerTime(6)],
    ]);
    expect(losses).toEqual([]);
  });

  test('keeps a trace together while the other output writes', async () => {
    const file =
      err('failed\n') + out('one\n') + err('java.lang.') + out('two\n') + err('Error\n') + err('\tat A.b(A.java)\n');
    expect((await processed(java, file, { format })).texts).toEqual([
      'one',
      'two',
      'failed\njava.lang.Error\n\tat A.b(A.java)',
    ]);
  });

  test('does not let a busy output hold back the last record of the other', async () => {
    const file = err('failed\n', 0) + out('one\n', 1) + out('two\n', 2) + out('three\n', 3);
    expect((await processed(java, file, { format })).texts).toEqual(['failed', 'one', 'two', 'three']);
  });

  test('gives up a partial line only at the end', async () => {
    const processor = (await loadProcessor({}))({ ...defaults, format });
    const written = new Collected();
    push(processor, linesOf(out('half'))[0]!, written);
    processor.flush(written, false);
    expect([written.texts, processor.flushAfterMs]).toEqual([[], undefined]);
    processor.flush(written, true);
    expect([written.texts, processor.state()]).toEqual([['half'], undefined]);
  });

  test('cuts a line of endless pieces, and counts what is missing', async () => {
    const file = out('é'.repeat(100)).repeat(50) + out('\n') + out('next\n');
    const { records, losses } = await processed({}, file, { format, limits: { ...limits, recordBytes: 1000 } });
    const missing = 10_000 - Buffer.byteLength(records[0]!.text);
    expect(records).toMatchObject([
      { text: expect.stringMatching(/^é{400,}$/) as string, fields: { cut_bytes: `${missing}` } },
      { text: 'next' },
    ]);
    expect(losses).toMatchObject([{ cause: 'cut', bytes: missing, labels: { stream: 'stdout' } }]);
  });

  test('keeps damaged lines whole, and goes on with the partial line', async () => {
    const whole = out('text\n');
    const damaged = [
      whole.slice(0, 25),
      whole.replace('stdout', 'stdin'),
      whole.replace('2026', '20x6'),
      '{}',
      '12',
    ].map((line) => line.trim());
    const { records, losses } = await processed({}, `${out('a')}${damaged.join('\n')}\n${out('b\n')}`, { format });
    expect(records.map(({ text }) => text)).toEqual([...damaged, 'ab']);
    expect(records.map(({ fields }) => 'parse_error' in fields)).toEqual([...damaged.map(() => true), false]);
    expect(losses.map(({ cause, bytes }) => [cause, bytes])).toEqual(damaged.map(({ length }) => ['unparsed', length]));
  });

  test("prefers the line's own time, and keeps the label stream", async () => {
    const file = out('{"t":1700000000,"stream":"video"}\n') + out('plain\n', 9);
    expect(
      (await processed({ parser: { type: 'json' }, time: { field: 't' } }, file, { format })).records,
    ).toMatchObject([
      { fields: { stream_extracted: 'video' }, timeNanos: nanosOf('2023-11-14T22:13:20Z') },
      { text: 'plain', timeNanos: containerTime(9) },
    ]);
  });

  test("takes no row for a header when the runtime's file is rotated", async () => {
    const { fields } = await processed({ parser: { type: 'csv' } }, [out('a,b\n'), out('x,y\n')], { format });
    expect(fields).toEqual([{ a: 'x', b: 'y' }]);
  });
});

test("reads further tags of CRI and further fields of Docker's lines", async () => {
  const cri = '2026-01-31T13:00:00+01:00 stdout P:x a\n2026-01-31T12:00:01Z stdout F\n';
  const docker =
    '{"log":"\\u003ca\\n","stream":"stdout","attrs":{"log":"\\t"},"tag":"\\t\\t","time":"2026-01-31T12:00:00Z"}';
  const timeNanos = nanosOf('2026-01-31T12:00:00Z');
  expect((await processed({}, cri, { format: 'cri' })).records).toMatchObject([{ text: 'a', timeNanos }]);
  expect((await processed({}, docker, { format: 'docker' })).records).toMatchObject([{ text: '<a', timeNanos }]);
});
