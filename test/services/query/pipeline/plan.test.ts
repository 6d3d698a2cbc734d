import { describe, expect, it, vi } from 'vitest';
import type { LogQuery } from '../../../../src/services/query/common/syntax.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { errorLabels, theLine } from '../../../../src/services/query/pipeline/effects.js';
import { planOf } from '../../../../src/services/query/pipeline/plan.js';
import { Budget } from '../../../../src/services/query/pipeline/templates/values.js';
import { leafPipelinesOf } from '../../../../src/services/query/scan/compiled.js';
import { labelsOf, lineOf, run } from './records.js';

/** Returns the places that the planned stages have in the query, from 0. */
function placesOf(stages: string, reads?: readonly string[]): number[] {
  const log = parseQuery(`{app="web"} ${stages}`) as LogQuery;
  return planOf(log, reads).stages.map((stage) => log.stages.indexOf(stage));
}

describe('a filter moves', () => {
  it.each([
    ['| json | line_format "{{.a}}" | status=503 | took > 1s', [0, 2, 3, 1]],
    ['| json | label_format a=b | c="x" |= "y"', [3, 0, 2, 1]],
    ['| pattern "<ip> <_>" | ip="x" | pod="a"', [2, 0, 1]],
    ['| json | app="web" | detected_level="error"', [1, 2, 0]],
    ['| decolorize | drop a="x" | b="y"', [2, 0, 1]],
  ])('in %s', (stages, places) => expect(placesOf(stages)).toEqual(places));

  it.each([
    '| json | pod="a"',
    '| drop app | json | app="a"',
    '| regexp "(?P<a>.)" | a_extracted="x"',
    '| label_format a=b | b=""',
    '| line_format "{{.a}}" | __error__=""',
    '| line_format "{{.__error__}}" | n > 1',
    '| json a | n > 1',
    '| keep a | b=""',
    '| unpack |= "x"',
  ])('nowhere in %s', (stages) => expect(placesOf(stages)).toEqual(placesOf(stages).toSorted()));

  it('and leaves the record its first error', () => {
    const labels = labelsOf(run('| line_format "{{div 1 0}}" | n > 1', '', { n: 'x' }));
    expect(labels).toMatchObject({ __error__: 'TemplateFormatErr' });
  });
});

it.each([
  ['| json | line_format "{{.msg}}"', ['status', ...errorLabels], [0]],
  ['| json | line_format "{{div 1 .n}}"', errorLabels, [0, 1]],
  ['| json | line_format "{{div 1 .n}}" | drop __error__', ['app', ...errorLabels], [2]],
  ['| decolorize | pattern "<a> <_>" | label_format b=a', ['c'], []],
  ['| decolorize | pattern "<a> <_>" | label_format b=a', ['b'], [0, 1, 2]],
  ['| logfmt | line_format "{{.a}}"', [theLine], [0, 1]],
])('of %s, a reader of %j needs the stages %j', (stages, reads, places) => {
  expect(placesOf(stages, reads)).toEqual(places);
});

it('refuses a mistake in a stage that nobody reads', () => {
  for (const stage of ['line_format "{{.a"', 'regexp "("'])
    expect(() => leafPipelinesOf(`sum(rate({} | ${stage} | drop __error__ [1m]))`)).toThrow(/template|expression/);
});

it('formats an entry once, when it is read', () => {
  const spend = vi.spyOn(Budget.prototype, 'spend');
  const entry = run('| logfmt | line_format "{{.a}}" | b="2"', 'a=1 b=2');
  expect([entry?.record.seq, spend.mock.calls.length]).toEqual([0, 0]);
  expect([lineOf(entry), lineOf(entry), spend.mock.calls.length]).toEqual(['1', '1', 1]);
  spend.mockRestore();
});
