import fc from 'fast-check';
import { expect, test } from 'vitest';
import { AgentRegistry } from '../../../../src/server/api/agents/agent-registry.js';
import { PipelineHistory, type PipelinePlan } from '../../../../src/server/api/agents/pipeline-history.js';
import type { HeartbeatRequest } from '../../../../src/lib/proto/generated/logboom/v1/agents.js';
import { ManualClock } from '../../../support/manual-clock.js';

const stamp = { timeUnixMs: 1, author: '' };
const none = new PipelineHistory({ epoch: 1, revision: 0, entries: new Map() });

function after({ state }: PipelineHistory, { edits }: PipelinePlan<unknown>): PipelineHistory {
  const entries = new Map(state.entries);
  for (const [key, value] of edits) {
    if (value === undefined) entries.delete(key);
    else entries.set(key, value);
  }
  return new PipelineHistory({ epoch: 1, revision: state.revision + edits.size, entries });
}

const applied = (history: PipelineHistory, names: string[], topic: number, groups = ['web']): PipelineHistory => {
  const pipelines = names.map((name) => ({ name, groups, definition: JSON.stringify({ name, topic }) }));
  return after(history, history.apply(pipelines, stamp));
};

test('history is bounded, and never at the cost of a version that is to run', () => {
  const names = Array.from({ length: 499 }, (_, index) => `p${index}`);
  let history = applied(none, ['old'], 0);
  for (let topic = 0; topic < 7; topic++) history = applied(history, names, topic);
  expect(history.state.entries.size).toBe(500 + 2000);
  expect(history.versionsOf('old')).toMatchObject([{ version: 1 }]);
  expect(history.versionsOf('p400').map(({ version }) => version)).toEqual([7, 6, 5, 4, 3]);
  expect(() => history.rollback('p400', 1, stamp)).toThrow('has no version 1 to roll back to (kept: 7, 6, 5, 4, 3)');
  expect(() => applied(history, ['one-more'], 0)).toThrow('at most 500 pipelines');
  history = applied(after(history, history.delete('old', stamp)), ['one-more'], 0);
  expect(() => history.rollback('old', undefined, stamp)).toThrow(/old/);
  expect(history.current).toHaveLength(500);
});

test('equal tags stand for equal pipelines', () => {
  const step = fc.record({
    name: fc.constantFrom('a', 'b', 'c'),
    kind: fc.constantFrom('apply', 'apply', 'delete', 'rollback'),
    topic: fc.nat(2),
    groups: fc.subarray(['db', 'web'], { minLength: 1 }),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30, size: 'max' }), (steps) => {
      const meanings = new Map<string, string>();
      let history = applied(none, ['a', 'b', 'c'], 0);
      for (const { name, kind, topic, groups } of steps) {
        const [newest] = history.versionsOf(name);
        if (kind === 'delete' && !newest!.deleted) history = after(history, history.delete(name, stamp));
        else if (kind === 'rollback' && newest!.version > 1)
          history = after(history, history.rollback(name, undefined, stamp));
        else history = applied(history, [name], topic, groups);
        const { tag, pipelines } = history.ofGroup('web');
        expect(meanings.get(tag) ?? JSON.stringify(pipelines)).toBe(JSON.stringify(pipelines));
        meanings.set(tag, JSON.stringify(pipelines));
      }
    }),
  );
});

const heartbeat = (id: string, more: Partial<HeartbeatRequest> = {}): HeartbeatRequest => ({
  ...{ group: 'web', id, host: 'h', programVersion: '1', pipelines: [], tag: '', waitMs: 0 },
  ...more,
});

function listed(registry: AgentRegistry): string[][] {
  const pages: string[][] = [];
  for (let pageToken = ''; ;) {
    const page = registry.list({ group: '', pageToken }, none);
    pages.push(page.agents.map(({ id, silent }) => (silent ? `${id} silent` : id)));
    if ((pageToken = page.nextPageToken) === '') return pages;
  }
}

test('agents fall silent and are forgotten, the longest silent first when memory is short', async () => {
  const clock = new ManualClock();
  const registry = new AgentRegistry(clock, 2500);
  for (const id of ['a', 'b', 'c', 'a', 'd']) registry.record(heartbeat(id));
  await clock.advance(60_000);
  registry.record(heartbeat('c'));
  expect(listed(registry)).toEqual([['a silent', 'c', 'd silent']]);
  await clock.advance(24 * 3_600_000 - 1);
  expect(listed(registry)).toEqual([['c silent']]);
});

test('pages hold every agent once, and an oversized heartbeat is refused', () => {
  const registry = new AgentRegistry(new ManualClock());
  const report = { name: 'a', version: 1, failedVersion: 0, error: '' };
  const pipelines = Array.from({ length: 500 }, (_, index) => ({ ...report, name: `p${index}` }));
  const ids = [...'abcdefghijklmnopqrstuvw'];
  for (const id of ids.toReversed()) registry.record(heartbeat(id, { pipelines }));
  expect(listed(registry)).toEqual([ids.slice(0, 10), ids.slice(10, 20), ids.slice(20)]);
  for (const [more, message] of [
    [{ pipelines: [...pipelines, report] }, 'pipelines has more than 500'],
    [{ pipelines: [{ ...report, error: 'x'.repeat(501) }] }, 'pipelines.error is longer'],
    [{ host: 'x'.repeat(256) }, 'host is longer'],
    [{ group: '' }, 'group is empty'],
  ] as const)
    expect(() => registry.record(heartbeat('z', more))).toThrow(message);
});

test('a finding counts the agents with a problem or a failed version, until they fall silent', async () => {
  const clock = new ManualClock();
  const registry = new AgentRegistry(clock);
  registry.record(heartbeat('well'));
  registry.record(heartbeat('a', { progress: { sourceCount: 0, lagBytes: 0, problem: 'no' } }));
  registry.record(heartbeat('b', { pipelines: [{ name: 'p', version: 1, failedVersion: 2, error: 'no' }] }));
  expect(registry.findings()).toMatchObject([{ code: 'AGENT_FAILING', details: { agents: '2' } }]);
  await clock.advance(60_000);
  expect(registry.findings()).toEqual([]);
});

test('the finding counts an agent that is too old for the masks of a pipeline of its group', () => {
  const registry = new AgentRegistry(new ManualClock());
  registry.record(heartbeat('old'));
  registry.record(heartbeat('elsewhere', { group: 'db' }));
  registry.record(heartbeat('new', { redacts: true }));
  expect(registry.findings(applied(none, ['a'], 0))).toEqual([]);
  const masked = after(none, none.apply([{ name: 'a', groups: ['web'], definition: '{"mask":"x"}' }], stamp));
  expect(registry.findings(masked)).toMatchObject([{ code: 'AGENT_FAILING', details: { agents: '1' } }]);
});
