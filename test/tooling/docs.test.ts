import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { generatedPages } from '../../scripts/generate-docs.js';
import { methodTable } from '../../src/server/api/method-table.js';
import type { Requirement } from '../../src/server/auth/permissions.js';

const root = path.resolve(import.meta.dirname, '../..');

test('the reference pages, the benchmark tables and their picture are up to date (npm run generate)', async () => {
  for (const [file, text] of await generatedPages()) {
    expect(await readFile(path.join(root, file), 'utf8'), file).toBe(text);
  }
});

test('every metric that a page names is one that a node has', async () => {
  const page = await readFile(path.join(root, 'docs/reference/metrics.md'), 'utf8');
  const known = new Set(page.match(/^\| `logboom_\w+/gm)?.map((row) => row.slice(3)));
  expect(known.size).toBeGreaterThan(50);
  for (const file of await readdir(path.join(root, 'docs'), { recursive: true })) {
    if (!file.endsWith('.md')) continue;
    const text = await readFile(path.join(root, 'docs', file), 'utf8');
    const named = text.match(/(?<=`)logboom_\w+/g) ?? [];
    const unknown = named.filter((name) => !known.has(name.replace(/_(bucket|sum|count)$/, '')) && !known.has(name));
    expect(unknown, file).toEqual([]);
  }
});

test('the table of rights in docs/reference/rights.md has every call, with the right that it takes', async () => {
  const page = await readFile(path.join(root, 'docs/reference/rights.md'), 'utf8');
  const methods = Object.keys(methodTable);
  const table = page.slice(page.search(/^\| right +\| allows/m), page.search(/^\| no token/m));
  const rows = [...table.matchAll(/^\| (.*?) +\|(.*)$/gm)].slice(2);
  const listed = rows.map(([, right = '', lets = '']) => [
    right.replaceAll('`', ''),
    methods.filter((name) => lets.includes(`\`${name}\``)),
  ]);
  const ofStreams = ['append', 'read', 'admin', 'erase', 'append or admin', 'any of them'];
  const others = [
    'cluster: read',
    'cluster: admin',
    'cluster: pipelines',
    'cluster: alerts',
    'cluster: access',
    'agentGroups',
    'any valid token',
  ];
  const expected = [...ofStreams, ...others].map((right) => [
    right,
    methods.filter((name) => rowsOf(name as keyof typeof methodTable).includes(right)),
  ]);
  expect(listed).toEqual(expected);
});

/** The rows in which a method stands: those that take any token tell more to those who have a right. */
function rowsOf(name: keyof typeof methodTable): string[] {
  if (name === 'ListStreams' || name === 'ListTopics') return ['any of them', 'any valid token'];
  if (['Query', 'TailQuery', 'ListSources', 'FindPatterns'].includes(name)) return ['read'];
  if (name === 'CompileSearch' || name === 'ExplainEmptySearch') return ['read'];
  if (name === 'GroupHeartbeat' || name === 'LeaveGroup' || name === 'CommitCheckpoints') return ['read'];
  if (name === 'GetCheckpoints' || name === 'ListGroups' || name === 'DescribeGroup') return ['read', 'admin'];
  if (name === 'UpdateGroup' || name === 'ResetGroup' || name === 'DeleteGroup') return ['admin'];
  if (name === 'CreateExport') return ['read', 'admin'];
  if (name === 'ListExports' || name === 'DescribeExport') return ['read'];
  if (['PauseExport', 'ResumeExport', 'FlushExport', 'DeleteExport'].includes(name)) return ['admin'];
  if (name === 'ExecuteSql' || name === 'TestRule') return ['read'];
  if (name === 'ListRuleGroups' || name === 'ListAlerts') return ['read', 'cluster: read', 'cluster: alerts'];
  if (name === 'ApplyRuleGroups' || name === 'DeleteRuleGroups') return ['cluster: admin', 'cluster: alerts'];
  if (name === 'SilenceAlerts' || name === 'EndSilence') return ['cluster: admin', 'cluster: alerts'];
  if (name === 'DescribeGrowth' || name === 'WhoAmI') return ['any valid token'];
  if (['ApplyViews', 'ListViews', 'GetView', 'DeleteView'].includes(name)) return ['read'];
  if (name === 'Erase') return ['erase'];
  if (name === 'ListErasures') return ['erase', 'cluster: read'];
  if (name === 'DescribeCluster') return ['cluster: read', 'any valid token'];
  if (name === 'ListAgents') return ['cluster: read', 'cluster: pipelines'];
  const requirement = methodTable[name].requires as Exclude<Requirement, { on: 'token' }>;
  if (requirement.on === 'group') return ['agentGroups'];
  const least = requirement.anyOf.includes('read') ? 'read' : requirement.anyOf[0];
  if (requirement.on === 'cluster') return [`cluster: ${least}`];
  return [requirement.anyOf.length > 2 ? 'any of them' : requirement.anyOf.join(' or ')];
}
