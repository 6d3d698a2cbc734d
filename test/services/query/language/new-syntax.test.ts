/** LogQL that an earlier release cannot parse is refused wherever such a node might have to evaluate it. */
import { expect, test } from 'vitest';
import { nodeSearch } from '../../../../src/services/erasure/search/node-search.js';
import { Creation } from '../../../../src/services/export/control/creation.js';
import { checkTask } from '../../../../src/services/export/files/tasks.js';
import type { FileSpec } from '../../../../src/services/export/files/types.js';
import { newSyntaxIn } from '../../../../src/services/query/language/new-syntax.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { planTask } from '../../../../src/services/query/scan/tasks.js';

const filters = [
  ['|= everywhere "x"', 5],
  ['| a="b" or field("tags")="x"', 5],
  ['|= plain anywhere "x"', 5],
  ['| a="b" or __line__ =~ plain decoded "x"', 5],
  ['| field("a")="b" or field("src") = ip("10.0.0.0/8")', 6],
  ['| field("a") = empty()', 6],
] as const;
const refusal = (needed: number): object => ({
  reason: 'FEATURE_LEVEL_UNSUPPORTED',
  facts: { needed: expect.toSatisfy((level) => Number(level) === needed) as unknown },
});
const signal = new AbortController().signal;
/** The step after the check of the level throws this. */
const accepted = new Error('accepted');
const accept = (): Promise<never> => Promise.reject(accepted);

test('new syntax is found in a metric query too', () => {
  const query = parseQuery('1 + count_over_time({} | field("a")="b" [1m])');
  expect(newSyntaxIn(query)?.name).toBe('field() in a label filter');
  expect(newSyntaxIn(parseQuery('{} | label_format a=field("b")'))?.name).toBe('field() in label_format');
});

test.each(filters)('an export with %s needs feature level %i', async (newer, needed) => {
  const create = (filter: string, level: number): Promise<void> =>
    new Creation({
      peers: { handle: () => undefined },
      stores: { resolve: () => undefined },
      writers: { check: async (spec: FileSpec) => checkTask.run(spec) },
      table: { read: accept },
      featureLevel: () => level,
    } as never).create(
      { spec: { format: 'json', compression: 'none', filter, fields: [] } } as never,
      { fromNewest: false, adopt: false },
      signal,
    );
  await expect(create(newer, needed - 1)).rejects.toMatchObject(refusal(needed));
  await expect(create(newer, needed)).rejects.toBe(accepted);
  await expect(create('|= anywhere "x"', 4)).rejects.toBe(accepted);
});

test.each(filters)('an erasure with %s is refused beside a node below level %i', async (newer, needed) => {
  const find = (filter: string, level: number): Promise<unknown> =>
    nodeSearch(
      {
        workers: { run: async (_: unknown, input: never) => planTask.run(input) },
        cluster: { nodes: { known: [{ id: 1 }] }, levelOfNode: () => level, featureLevel: () => level },
      } as never,
      { share: accept } as never,
    ).find({ query: `{} ${filter}`, topics: [], scopeToken: '' } as never, { signal } as never);
  await expect(find(newer, needed - 1)).rejects.toMatchObject(refusal(needed));
  await expect(find(newer, needed)).rejects.toBe(accepted);
  await expect(find('|= anywhere "x"', 4)).rejects.toBe(accepted);
});
