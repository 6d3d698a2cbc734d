import { expect, onTestFinished, test, vi } from 'vitest';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { SampleTexts } from '../../../src/services/alerts/evaluation/sample-texts.js';
import { AlertDraft } from '../../../src/services/alerts/state/draft.js';
import { AlertWorld } from './world.js';

const logRule = { alert: 'L', expr: '{topic="t"} |= "boom"' };
const metricRule = { alert: 'M', expr: 'count_over_time({topic="t"}[1m])' };
const broken = (): never => {
  throw new InvariantViolation('broken');
};

async function worldWithMatch(): Promise<AlertWorld> {
  const world = new AlertWorld();
  await world.apply([logRule, metricRule]);
  world.append('t', 'boom');
  return world;
}

test.each([
  ['queries', 'scan'],
  ['queries', 'listShards'],
  ['queries', 'evaluate'],
  ['table', 'read'],
  ['table', 'change'],
] as const)('a broken invariant in %s.%s is reported, and not retried', async (part, method) => {
  const world = await worldWithMatch();
  Object.assign(world[part], { [method]: () => Promise.reject(new InvariantViolation('broken')) });
  await world.pass(2);
  expect(world.brokenInvariants.splice(0)).toContain('broken');
  await world.pass(15);
  expect(world.brokenInvariants).toEqual([]);
});

test.each([
  [2, [[]], 'a scan of the seqs 0 to 1 ends at 2'],
  [1, [[], []], 'a scan for 1 rules has 2 results'],
])('a scan to seq %i with the results %j breaks an invariant', async (seq, results, message) => {
  const world = await worldWithMatch();
  world.queries.scan = async () => ({ position: { epoch: 1, seq }, missed: 0, results });
  await world.pass(2);
  expect(world.brokenInvariants.splice(0)).toEqual([message]);
});

test.each([
  ['applied', (world: AlertWorld) => world.apply([logRule])],
  ['deleted', (world: AlertWorld) => world.deleteRules()],
])('an invariant that breaks while rules are %s is reported', async (_how, request) => {
  const world = await worldWithMatch();
  const retire = vi.spyOn(AlertDraft.prototype, 'retire').mockImplementation(broken);
  onTestFinished(() => retire.mockRestore());
  await expect(request(world)).rejects.toThrow('broken');
  expect(world.brokenInvariants.splice(0)).toEqual(['broken']);
});

test('an invariant that breaks while matches are labelled is reported', async () => {
  const world = await worldWithMatch();
  const remember = vi.spyOn(SampleTexts.prototype, 'remember').mockImplementation(broken);
  onTestFinished(() => remember.mockRestore());
  await world.pass(2);
  expect(world.brokenInvariants.splice(0)).toEqual(['broken']);
});

test('an alert only moves forward, ends once, and belongs to one rule', async () => {
  const world = await worldWithMatch();
  await world.pass(2);
  const draft = new AlertDraft(world.table.state, 9, [{ name: 'a' }]);
  const alert = [...draft.entries.alerts.values()][0]!;
  const rule = draft.entries.ruleOf(alert)!;
  expect(() => draft.update({ ...rule, id: 7 }, alert)).toThrow('is changed by rule 7');
  expect(() => draft.update(rule, { ...alert, firedMs: undefined })).toThrow('from firing to pending');
  expect(() => draft.end(rule, { ...alert, resolvedMs: 5 })).toThrow('ends at 9, but has resolved at 5');
  draft.end(rule, alert);
  expect(() => draft.update(rule, alert)).toThrow('from resolved to firing');
});
