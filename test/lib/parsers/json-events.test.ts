import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { JsonEvents } from '../../../src/lib/parsers/json-events.js';
import type { JsonEventSink, JsonEventsState } from '../../../src/lib/parsers/json-events.js';

/** A new splitter takes over after every `step` bytes. Text that is no event gets `!` before it, and a cut `+bytes` behind it. */
function split(text: string, step: number, recordsField?: string, eventBytesMax = 100_000): string[] {
  const found: string[] = [];
  const sink: JsonEventSink = (bytes, start, end, problem, cutBytes) =>
    found.push(`${problem ? '!' : ''}${bytes.toString('utf8', start, end)}${cutBytes ? `+${cutBytes}` : ''}`);
  let events = new JsonEvents({ eventBytesMax, recordsField }, sink);
  for (let bytes = Buffer.from(text); bytes.length > 0; bytes = bytes.subarray(step)) {
    events.push(bytes.subarray(0, step));
    const { state, held } = events.save();
    events = new JsonEvents({ eventBytesMax, recordsField }, sink);
    events.restore(JSON.parse(JSON.stringify(state)) as JsonEventsState, held);
  }
  events.flush();
  return found;
}

const [a, b] = ['{"a":1}', '{"b":"}\\"]"}'];

describe('JsonEvents', () => {
  it.each<[string, string[], string?]>([
    [`\ufeff${a}\r\n\n${b}${a}, ${b}`, [a, b, a, b]],
    [`[${a},${b}]\n[]\n[\n${a}\n,${b}\n]`, [a, b, a, b]],
    [`[${a},5,${b},[${a},${a}],${a},null]`, [a, '!5', b, `![${a},${a}]`, a, '!null']],
    [`[${a},{"x":"open,"y":[${a},${a}]},${b}]`, [a, `!{"x":"open,"y":[${a},${a}]}`, b]],
    [`${a} [${b}]\n${a} [INFO] up\n${b} [`, [a, b, `!${a} [INFO] up`, `!${b} [`]],
    [`[null,${a}]\n[1, 2] done\n[7,`, ['!null', a, '![1, 2] done', '![7,']],
    [`[INFO] up\n[{1 2}]\n[] none\n${a} and more\n[`, ['![INFO] up', '![{1 2}]', '![] none', `!${a} and more`, '![']],
    [`{"x":\n${a}\n${b}\n{"x":[\n${a}`, ['!{"x":', a, b, '!{"x":[', a]],
    [`{"x":"torn\n${a}\n{"x":1,\npanic\n${b}`, ['!{"x":"torn', a, '!{"x":1,', '!panic', b]],
    [`{\n "x": [\n  ${a}\n${b}`, ['!{', '! "x": [', `!  ${a}`, b]],
    [`{"Records":[${a}]}`, [`{"Records":[${a}]}`]],
    [`{"n":[1],"Records":[${a},${b}],"z":{}}{"Records":[]}\n${a}`, [a, b, a], 'Records'],
    [`{"Records":[${a},{"x\n{"Records":[${b}]\n${a}`, [a, '!{"x', b, a], 'Records'],
    [`{"R":[],"error":"denied"}\n{ "R": [\n] }\n${a}`, ['!{"R":[],"error":"denied"}', a], 'R'],
    [`{"e":1,"x":{"R":[\n ]}}{"x":{"R":[]}}{"x":{"R":[${a}]}}`, ['!{"e":1,"x":{"R":[\n ]}}', a], 'x.R'],
    ['{"error":"denied","R":[', ['!{"error":"denied","R":['], 'R'],
    [`{"x":{"Records":[${a}]}}`, [`{"x":{"Records":[${a}]}}`], 'Records'],
    [`{"hits":{"total":2,"hits":[${a},${b}]}}`, [a, b], 'hits.hits'],
  ])('splits %j', (text, expected, field) => {
    for (const step of [1, 7, 1000]) expect(split(text, step, field)).toEqual(expected);
  });

  it('cuts an item that is too large, and goes on behind it', () => {
    for (const step of [1, 1000])
      expect(split(`[{"x":"${'y'.repeat(50)}"},${a}]`, step, undefined, 10)).toEqual(['{"x":"yyyy+48', a]);
  });

  it('finds what JSON.stringify wrote, in every layout', () => {
    const lists = fc.array(fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 3 }), { maxKeys: 3 }), { maxLength: 4 });
    fc.assert(
      fc.property(lists, fc.nat(2), fc.integer({ min: 5, max: 200 }), (list, indent, step) => {
        const print = (value: unknown): string => JSON.stringify(value, null, indent);
        const wrapper = list.length > 0 ? { n: 1, Records: list, z: [2] } : { Records: list };
        for (const text of [print(list), list.map(print).join(''), print(wrapper)])
          expect(split(text, step, 'Records').map((event) => print(JSON.parse(event)))).toEqual(list.map(print));
      }),
    );
  });

  it('loses no text of broken input, and finds the events behind it', () => {
    const junk = fc.string({
      unit: fc.constantFrom(...'{}[],:"\\ \nx', '{"x":', '[{"x":1}'),
      maxLength: 30,
      size: 'max',
    });
    fc.assert(
      fc.property(junk, (text) => {
        const found = split(`${text}\n${a}\n${b}`, 3);
        expect(found.slice(-2)).toEqual([a, b]);
        expect(found.join('').split('x').length).toBe(text.split('x').length);
      }),
      { numRuns: 1000 },
    );
  });
});
