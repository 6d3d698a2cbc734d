import { expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { LineReader } from '../../../../src/lib/content/line-reader.js';
import { Collected, containerTime, defaults, limits, piece, processed } from './support.js';

const json = { parser: { type: 'json' } } as const;

test('arrays and pretty-printed objects give their events, also behind a broken line', async () => {
  const { fields } = await processed(json, '[{"n":1},{"n":2}]\n{\r\n "n": 3\r\n}\n{"n":\n{"n":4}\n{"n":5}');
  expect(fields.map(({ n, parse_error }) => n ?? parse_error)).toEqual([
    ...'123',
    expect.stringContaining('not a JSON object'),
    ...'45',
  ]);
});

test("a container's pretty-printed object has the time of its first line", async () => {
  const log = ['{\n', ' "n": 1\n', '}\n'].map((text, second) => piece('cri', 'stdout', text, second)).join('');
  expect((await processed(json, log, { format: 'cri' })).records).toMatchObject([
    { fields: { n: '1' }, timeNanos: containerTime(0) },
  ]);
});

test.each(['utf8', 'utf16le'] as const)(
  'a wrapped list on one long line of %s is read in turns, with a restart after each',
  async (encoding) => {
    const events = Array.from({ length: 4000 }, (_, n) => ({ n: `${n}`, text: 'é😀' }));
    const content = Buffer.from(`\ufeff${JSON.stringify({ Records: events })}`, encoding);
    const create = await loadProcessor({ parser: { type: 'json', recordsField: 'Records' } });
    const turns: Collected[] = [];
    for (let [processor, offset] = [create(defaults), 0]; offset < content.length || processor.isBehind;) {
      const out = new Collected();
      Object.defineProperty(out, 'isFull', { get: () => out.records.length >= 100 });
      const lines = new LineReader(
        { lineBytesMax: limits.recordBytes, fragmentBytes: processor.fragmentBytes },
        { offset, head: content },
      );
      lines.push(content.subarray(offset));
      processor.catchUp(out);
      while (!out.isFull && lines.finish()) processor.push(lines, out);
      turns.push(out);
      [processor, offset] = [create({ ...defaults, state: processor.state() }), lines.offset];
    }
    expect(turns.flatMap(({ fields }) => fields)).toEqual(events);
    expect(Math.max(...turns.map(({ records }) => records.length))).toBe(100);
  },
);
