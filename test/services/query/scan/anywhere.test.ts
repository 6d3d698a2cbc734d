import fc from 'fast-check';
import { beforeEach, expect, it } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import { filterBatches } from '../../../../src/services/query/scan/batch-scan.js';
import { unpackHits } from '../../../../src/services/query/scan/packing.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { batchOf, mayMeet, writeLines, type Line } from '../segment/support.js';
import { limits } from '../metrics/support.js';
import { pipelineOf, refusalOf, run } from '../pipeline/records.js';

const { raw } = String;

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

/** In a batch, and with the same answer in a segment. */
function scan(filter: string, lines: readonly Line[], fromSeq = 0): number[] {
  const query = `{} ${filter}`;
  const input = { topic: 'web', shard: 0, range: { fromSeq, toSeq: lines.length }, bytesMax: Infinity };
  const seqs = filterBatches({ ...input, query, batches: [batchOf(0, lines)] }).hits.map(({ seq }) => seq);
  const search = { type: 'hits', query, time: allTime, direction: 'forward', limit: 99, bytesMax: 1e9 } as const;
  const works = [{ segment: writeLines(folder, lines).segment }];
  const output = searchSegments({ ...input, search, limits, works, budgetMs: Infinity });
  expect(output.type === 'searched' && unpackHits(output.hits).map(({ seq }) => seq)).toEqual(seqs);
  return seqs;
}

it.each<[string, boolean, Partial<Line>]>([
  ['|= "Müller"', false, { value: raw`"M\u00fcller"`, attributes: { user: 'Müller' } }],
  ['|= anywhere "x1" or "Müller"', true, { value: raw`"M\u00FCller"` }],
  ['|= anywhere `M\\u00fc`', true, { value: raw`"M\u00fcller"` }],
  ['|= decoded "Müller"', true, { value: raw`{"log":"{\"user\":\"M\\u00fcller\"}"}` }],
  ['|= decoded "Müller"', true, { value: raw`"GET /M\xC3\xBCller"` }],
  ['|= decoded "Müller"', false, { attributes: { user: 'Müller' } }],
  ['|= decoded `/a "C:\\d"`', true, { value: raw`"\/a \"C:\\d\""` }],
  ['|= decoded "😀"', true, { value: raw`\ud83d\ud83d\ude00\u12` }],
  ['|= decoded "\\t"', false, { value: raw`C:\temp` }],
  ['|= decoded "ERROR disk"', false, { value: '\u001b[1;31mERROR\u001b[0m disk' }],
  ['|= decoded "ERROR\\x1b[0m"', true, { value: raw`"ERROR\u001b[0m disk"` }],
  ['|~ anywhere `4-10\\d+`', true, { labels: { app: '%ASA-4-106023' } }],
  ['|~ anywhere `http_status.?x?=5..`', false, { attributes: { status: '503' } }],
  ['|~ anywhere `http_s.*s=5..`', true, { attributes: { 'http.status': '503' } }],
  ['|= anywhere "host"', false, { labels: { host: 'a' } }],
  ['|= anywhere "web"', false, { labels: { file: 'web.log' } }],
  ['|= anywhere "true"', false, { attributes: { possible_repeat: 'true', unfinished: 'true' } }],
  ['|= anywhere "header"', false, { attributes: { unparsed: 'no header' } }],
  ['|= anywhere "500"', false, { attributes: { truncated_bytes: '500' } }],
])('%s is %s for %j, and its negation is not', (filter, matches, record) => {
  const line = { value: 'text', ...record };
  const lines = [line, { value: 'other' }, line];
  expect(scan(filter, lines)).toEqual(matches ? [0, 2] : []);
  expect(scan(filter, lines, 1)).toEqual(matches ? [2] : []);
  expect(scan(filter.replace('|', '!'), lines)).toEqual(matches ? [1] : [0, 1, 2]);
});

it('the words are names elsewhere, and are refused in the comparison of a label', () => {
  expect(run('| anywhere != "a" | decoded = "b"', '', { decoded: 'b' })).toBeDefined();
  for (const query of ['{a != anywhere "b"}', '| a !~ decoded "b"'])
    expect(refusalOf(query)).toMatchObject({ reason: 'QUERY_INVALID' });
});

it('neither the index nor the scan hides a text, however and wherever it is written', async () => {
  const character = fc.constantFrom(...'abks=_ "/\\\nü用😀\u212a');
  const spellings = [
    (text: string) => JSON.stringify(text).slice(1, -1),
    (text: string) => text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
    (text: string) => Buffer.from(text).toString('hex').replace(/../g, '\\x$&'),
  ];
  const parts = fc.array(fc.tuple(character, fc.nat(2)), { minLength: 1, maxLength: 40, size: 'max' });
  const property = fc.asyncProperty(
    parts,
    fc.nat(2),
    fc.nat(2),
    fc.boolean(),
    fc.boolean(),
    async (all, kinds, place, isWrapped, folds) => {
      const text = all.map(([each]) => each).join('');
      const once = `"${all.map(([each, kind]) => spellings[Math.min(kind, kinds)]!(each)).join('')}"`;
      const value = isWrapped ? JSON.stringify(once) : once;
      const line = [{ value }, { value: '', labels: { n: value } }, { value: '', attributes: { n: value } }][place]!;
      const filter = folds
        ? `|~ anywhere \`(?i)${text.toLowerCase().replaceAll('\\', '\\\\')}\``
        : `|= anywhere \`${text}\``;
      const lines = [{ value: '' }, line, { value: '' }, line];
      expect(scan(filter, lines)).toEqual([1, 3]);
      const asked = [filter, '|= anywhere "a rare text that no record of this block has"'].map(
        (each) => pipelineOf(each).requirements.condition,
      );
      expect(mayMeet(writeLines(folder, lines).segment, asked)).toEqual([asked[0]]);
    },
  );
  await fc.assert(property, { numRuns: rounds(150, 1500) });
});
