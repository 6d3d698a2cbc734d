import path from 'node:path';
import { expect, test } from 'vitest';
import { longestFirst, nameOfTestFile, slowFiles } from '../support/durations.js';

const durations = { a: 1, b: 2, c: 3, d: 14, gone: 1000 };

test('the slow files are those beyond a share of the time, whatever the speed of the machine', () => {
  const names = ['d', 'c', 'b', 'a'];
  expect(slowFiles(names, durations, 0.25)).toEqual(new Set(['c', 'd']));
  expect(slowFiles(names, { a: 10, b: 20, c: 30, d: 140 }, 0.25)).toEqual(new Set(['c', 'd']));
});

test('a file without an entry is fast', () => {
  expect(slowFiles(['new', 'd'], durations, 0.25)).toEqual(new Set(['d']));
  expect(slowFiles(['new'], {}, 0.25)).toEqual(new Set());
});

test("the longest files start first, and a project's files stay together", () => {
  const files = Object.entries({ new: 'one', b: 'one', a: 'two', c: 'one', d: 'two' }).map(([name, project]) => ({
    moduleId: path.join(import.meta.dirname, `../${name}.test.ts`),
    project: { name: project },
  }));
  const order = longestFirst(files, durations).map(({ moduleId }) => nameOfTestFile(moduleId));
  expect(order).toEqual(['d', 'a', 'c', 'b', 'new']);
});
