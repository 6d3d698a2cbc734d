/** Records at the edges of the index's rules, which random ones seldom reach. */
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { pipelineOf, recordOf } from '../pipeline/records.js';
import { blocksMeeting, containing, writeLines, type Line } from '../segment/support.js';

const { raw } = String;

it.each<[string, string, Line]>([
  [
    'an escape in an attribute that a parser leaves alone',
    '| line_format "{{.m}}" | logfmt | a=~".*41bcd.*"',
    { value: 'x', attributes: { m: raw`a="\x41\u0062cd"` } },
  ],
  ...['true', '[1]', '{}'].map((value): [string, string, Line] => [
    `a line that is cut off after ${value}`,
    '| json x="f" | drop __error__ | x = 503',
    { value: `{"g":1,"f":${value}` },
  ]),
])('the block is read for %s', async (_, query, line) => {
  const pipeline = pipelineOf(query);
  expect(pipeline.run(recordOf(line.value, {}, line.attributes))).toBeDefined();
  const { segment } = writeLines(await temporaryDirectory(), [line]);
  expect(blocksMeeting(segment, [pipeline.requirements.condition])).toEqual([[0]]);
});

it('a value has its words whatever touches it in the text of the block', async () => {
  const folder = await temporaryDirectory();
  // Each of these would continue a word, a number, an escape or a letter at an edge of a value.
  const neighbours = ['7', '.', 'z', '\\', 'u0041', '\xd0', '\x9e'].map((text) => Buffer.from(text, 'latin1'));
  const values = ['.5abc def1.', '5.abc 1.5', 'u0041bc "de\\', 'Ошибка'].map((text) => Buffer.from(text));
  for (const value of [...values, Buffer.from('ОШИБКА').subarray(1, -1)]) {
    const parts = [...value.keys()].flatMap((at) => [value.subarray(at), value.subarray(0, at + 1)]);
    const asked = parts.map((part) => containing(part));
    for (const neighbour of neighbours) {
      const { segment } = writeLines(folder, [{ value: neighbour }, { value }, { value: neighbour }]);
      expect(blocksMeeting(segment, asked), `${neighbour.toString()} beside ${value.toString()}`).toEqual(
        asked.map(() => [0]),
      );
    }
  }
});
