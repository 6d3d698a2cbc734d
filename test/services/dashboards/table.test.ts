/** Validation, permissions, versions and limits of views, without a node. */
import { expect, test } from 'vitest';
import { ApplyViewsRequest, SavedView } from '../../../src/lib/proto/generated/logboom/v1/dashboards.js';
import { anyone } from '../../../src/server/auth/authenticator.js';
import {
  getEarlier,
  getView,
  listViews,
  planApply,
  planDelete,
  type Viewer,
} from '../../../src/services/dashboards/table.js';
import type { StoredView } from '../../../src/services/dashboards/versions.js';
import { validView } from '../../../src/services/dashboards/written.js';
import { namedTopicsOf } from '../../../src/services/query/language/named-topics.js';

const reader = (name: string, ...topics: string[]): Viewer => ({
  caller: {
    ...anyone,
    name,
    isUnlimited: false,
    mayReadSome: topics.length > 0,
    mayOn: (topic) => topics.includes(topic),
    mayOnCluster: () => name === 'admin',
  },
  topicsOf: ({ topic }) => ({ topics: [topic], patterns: [], isOpen: false }),
});
const [owner, colleague, partial] = [
  reader('owner', 'web', 'pay'),
  reader('colleague', 'web', 'pay'),
  reader('partial', 'web'),
];
const panels = [
  { title: 'Web', topic: 'web' },
  { title: 'Secret', topic: 'pay', query: 'secret', where: ['a=secret', 'field."tags#1"=secret'], columns: ['secret'] },
];
const shop = { kind: 'dashboard', name: 'Shop', version: '' };
const viewOf = (change: object = {}): SavedView => validView(SavedView.create({ ...shop, panels, ...change }));

function withShop({ keepsVersions = true } = {}) {
  const state = { epoch: 1, revision: 0, entries: new Map<string, StoredView>() };
  const apply = (caller: Viewer, change: object, options = {}): string => {
    const request = { ...ApplyViewsRequest.create(options), views: [viewOf(change)] };
    const { edits, result } = planApply(state, caller, request, { nowMs: 0, keepsVersions });
    for (const [key, value] of edits) {
      if (value === undefined) state.entries.delete(key);
      else state.entries.set(key, value);
    }
    state.revision += edits.size;
    return result[0]!.change;
  };
  apply(owner, {});
  return { views: state.entries, apply, version: () => getView(state.entries, owner, shop).view!.version };
}

test.each([
  [{ kind: 'board' }, 'kind'],
  [{ kind: 'search' }, 'exactly one panel'],
  [{ name: ' ' }, 'name: is empty'],
  [{ name: 'a\x1b' }, 'control character'],
  [{ name: 'a'.repeat(101) }, 'longer than 100'],
  [{ from: 'yesterday' }, 'is not a time range'],
  [{ from: '2026-01-01T00:00', to: '2026-03-09T00:00Z' }, 'with a zone'],
  [{ from: '2026-02-30T00:00Z', to: '2026-03-09T00:00Z' }, 'with a zone'],
  [{ from: '2026-01-01T01:00Z', to: '2026-01-01T02:00+02:00' }, 'is not after'],
  [{ panels: [] }, 'at least one panel'],
  [{ panels: Array(25).fill(panels[0]) }, 'at most 24'],
  [{ panels: [{ title: 'A' }, { title: 'A ' }] }, 'another panel'],
  [{ panels: [{ title: 'A', show: 'cout' }] }, 'did you mean count'],
  [{ panels: [{ title: 'A', topic: 'web-*' }] }, 'one topic'],
  [{ panels: [{ title: 'A', where: ['status>=500'] }] }, 'belong in "query"'],
  [{ panels: [{ title: 'A', hidden: true }] }, 'hidden'],
  [{ panels: ['a', 'b', 'c', 'd'].map((title) => ({ title, query: 'x'.repeat(8192) })) }, '32 KiB'],
])('invalid view %# is refused with its cause', (change, cause) => {
  expect(() => viewOf(change)).toThrow(cause);
});

test('a panel is hidden from those who may not read its topic, and they cannot remove it', () => {
  const { views, apply } = withShop();
  const seen = getView(views, partial, shop);
  expect(seen).toMatchObject({ mayChange: false, view: { panels: [{ title: 'Web' }, { hidden: true, width: 2 }] } });
  expect(JSON.stringify(seen)).not.toMatch(/secret|pay/i);
  expect(() => apply(partial, { panels: [panels[0]] }, { force: true })).toThrow('may not change');
  expect(() => apply(partial, {})).toThrow('lacks the read right on pay');
  expect(listViews(views, reader('stranger', 'db'))).toEqual([]);
  expect(() => getView(views, reader('stranger', 'db'), shop)).toThrow('there is no dashboard');
});

test('readers change a view until it is locked; only its owner and administrators lock and delete it', () => {
  const { views, apply, version } = withShop();
  apply(colleague, { from: '6h', version: version() });
  expect(getView(views, colleague, shop)).toMatchObject({ owner: 'owner', changedBy: 'colleague', mayDelete: false });
  expect(() => apply(colleague, { locked: true, version: version() })).toThrow('may not lock');
  expect(() => planDelete(views, colleague, shop)).toThrow('may not delete');
  apply(owner, { locked: true, version: version() });
  expect(() => apply(colleague, {}, { force: true })).toThrow('it is locked');
  expect(apply(reader('admin', 'web', 'pay'), { version: version() })).toBe('updated');
  for (const name of ['owner', 'admin']) {
    expect(() => planDelete(views, reader(name, 'web'), shop)).toThrow('may not read');
    expect([...planDelete(views, reader(name, 'web', 'pay'), shop).edits.keys()].toSorted()).toEqual(
      [...views.keys()].toSorted(),
    );
  }
});

test('a deletion leaves the versions that the deleter may not see to the next view of that name', () => {
  const { views, apply, version } = withShop();
  const secret = version();
  const remove = (viewer: Viewer): number => {
    const { edits, result } = planDelete(views, viewer, shop);
    for (const key of edits.keys()) views.delete(key);
    return result;
  };
  for (const from of ['6h', '7d']) apply(colleague, { from, panels: [panels[0]], version: version() });
  expect(remove(reader('admin', 'web'))).toBe(1);
  expect(listViews(views, owner)).toEqual([]);
  expect(apply(owner, { panels: [panels[0]] })).toBe('created');
  expect(getEarlier(views, owner, shop).map(({ view }) => view)).toEqual([{ ...viewOf(), version: secret }]);
  expect(JSON.stringify(getEarlier(views, partial, shop))).not.toMatch(/secret|pay/i);
  expect(remove(owner)).toBe(0);
  expect(views.size).toBe(0);
});

test('an old version replaces nothing, also after a deletion, but a request can be repeated', () => {
  const { views, apply, version } = withShop();
  const edit = { from: '6h', version: version() };
  expect([apply(owner, edit), apply(owner, edit)]).toEqual(['updated', 'unchanged']);
  expect(() => apply(colleague, { ...edit, from: '7d' })).toThrow('saved by owner');
  expect(() => planDelete(views, owner, { ...shop, ...edit })).toThrow('would be lost');
  views.clear();
  expect(() => apply(owner, edit)).toThrow('deleted meanwhile');
  apply(colleague, {});
  expect(() => apply(owner, edit)).toThrow('saved by colleague');
});

test("a file replaces only its own token's file, and not even the owner can force one over a panel that it may not read", () => {
  const { apply } = withShop();
  const own = { name: 'Overview', panels: [panels[0]] };
  apply(partial, own, { fromFile: true });
  expect(apply(partial, { ...own, from: '6h' }, { fromFile: true })).toBe('updated');
  expect(() => apply(colleague, { name: own.name }, { fromFile: true })).toThrow('saved by partial');
  apply(colleague, { name: own.name }, { force: true });
  expect(() => apply(partial, own, { fromFile: true })).toThrow('may not change');
  expect(() => apply(partial, own, { force: true })).toThrow('may not change');
});

test('a token and the cluster have limits, at which views can still be changed', () => {
  const { apply, version } = withShop();
  for (let count = 1; count < 250; count++) apply(owner, { name: String(count) });
  expect(() => apply(owner, { name: 'more' })).toThrow('a token can have 250');
  for (let count = 250; count < 1000; count++) apply(reader('admin', 'web', 'pay'), { name: String(count) });
  expect(() => apply(colleague, { name: 'more' })).toThrow('a cluster can have 1000');
  expect(apply(owner, { from: '6h', version: version() })).toBe('updated');
});

test("earlier versions are limited, and others cannot push out the owner's last one", () => {
  const { views, apply, version } = withShop();
  const kept = (): string[] => getEarlier(views, owner, shop).map(({ view }) => view!.from);
  for (let hours = 2; hours <= 30; hours++) apply(colleague, { from: `${hours}h`, version: version() });
  expect(kept()).toEqual([...Array.from({ length: 19 }, (_, index) => `${29 - index}h`), '1h']);
  expect([views.size, listViews(views, owner).length]).toEqual([21, 1]);
  const large = ['a', 'b', 'c'].map((title) => ({ title, topic: 'web', query: 'x'.repeat(8192) }));
  for (const from of ['1d', '2d', '3d', '4d']) apply(colleague, { from, panels: large, version: version() });
  expect(kept()).toEqual(['3d', '2d', '1h']);
  expect(views.size).toBe(4);
});

test('an earlier version hides what the present one would', () => {
  const { views, apply, version } = withShop();
  apply(owner, { description: 'secret', panels: [panels[1]], version: version() });
  apply(owner, { panels: [panels[0]], version: version() });
  const seen = getEarlier(views, partial, shop);
  expect(seen).toMatchObject([{ mayChange: false, view: { panels: [{ title: 'Web' }, { hidden: true }] } }]);
  expect(JSON.stringify(seen)).not.toMatch(/secret|pay/i);
  expect(getEarlier(views, colleague, shop)).toMatchObject([{ mayChange: true }, { mayChange: true }]);
});

test('no earlier version is stored while a node of 0.4.0 would take it for a view', () => {
  const { views, apply, version } = withShop({ keepsVersions: false });
  apply(owner, { from: '6h', version: version() });
  expect([...views.keys()]).toEqual(['dashboard/Shop']);
});

test.each([
  ['topic:pay error', { topics: ['pay'], patterns: [], isOpen: false }],
  ['{topic=`pay`} | json | topic="orders"', { topics: ['pay'], patterns: [] }],
  ['rate({topic="a"}[1m]) / rate({}[1m])', { topics: ['a'], isOpen: true }],
  ['topic:web-*', { topics: [], patterns: ['web-*'], isOpen: false }],
  ['topic:a OR topic:b', { patterns: ['a', 'b'] }],
  ['topic=pay', { patterns: ['pay'] }],
  ['{topic=~"(a[.]b|c\\\\.d|e.+)"}', { patterns: ['a.b', 'c.d', 'e*'] }],
  ['{topic=~"web-\\\\d+"}', { patterns: ['*'], isOpen: false }],
  ['{topic=~"webs?"}', { patterns: ['*'] }],
  ['{topic="pay"} | nope(', { patterns: ['*'] }],
  ['{topic=~".+"} |= `topic="pay"`', { topics: [], patterns: [], isOpen: true }],
  ['-topic:pay', { topics: [], patterns: [], isOpen: true }],
])('the topics that %s names', (query, named) => {
  expect(namedTopicsOf(query)).toMatchObject(named);
});

test('a filter with a name that the console cannot read is refused', () => {
  const withFilter = (filter: string): SavedView => viewOf({ panels: [{ title: 'Web', where: [filter] }] });
  expect(withFilter('field."a\\"b"!=c').panels[0]?.where).toEqual(['field."a\\"b"!=c']);
  expect(() => withFilter('field."a\\.b"=c')).toThrow('is neither NAME=VALUE');
});
