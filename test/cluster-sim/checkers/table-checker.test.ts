import { expect, test } from 'vitest';
import { TableChecker } from '../../../cluster-sim/checkers/table-checker.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';
import type { ClusterState, NodeView } from '../../../src/core/metadata/index.js';
import { Cluster, describeNode, initialize } from '../../core/metadata/support/cluster.js';

const first = new Cluster();
first.accept(initialize([1, 2, 3].map((id) => describeNode(id))));
const table = first.state;

/** The table some versions later, with other things said of node 1. */
function later(versions: number, change: Partial<NodeView>, more: Partial<ClusterState> = {}): ClusterState {
  const nodes = new Map([...table.nodes].map(([id, node]) => [id, id === 1 ? { ...node, ...change } : node]));
  return { ...table, ...more, nodes, tableVersion: table.tableVersion + versions };
}

function shown(...tables: readonly ClusterState[]): { readonly broken: string | undefined; readonly levels: number[] } {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const levels: number[] = [];
  const checker = new TableChecker(verdict, (level) => levels.push(level));
  tables.forEach((state, index) => checker.see(1 + (index % 3), state));
  return { broken: verdict.violation?.invariant, levels };
}

const old = [...table.nodes.values()][0]?.incarnation ?? '';
const replaced = { incarnation: 'another', retiredIncarnations: [old] };

test('an incarnation that was retired never comes back', () => {
  expect(shown(table, later(2, replaced)).broken).toBeUndefined();
  expect(shown(table, later(2, replaced), later(3, {})).broken).toBe('one-owner-of-an-incarnation');
});

test('a node that lags may show how it was before', () => {
  expect(shown(table, later(2, replaced), later(1, { zone: 'elsewhere' })).broken).toBeUndefined();
});

test('the feature level rises with the last build, and never goes back', () => {
  const up = table.featureLevel + 1;
  const all = new Map([...table.nodes].map(([id, node]) => [id, { ...node, featureLevel: up }]));
  const risen = { ...later(1, {}), nodes: all, featureLevel: up };
  expect(shown(table, risen)).toEqual({ broken: undefined, levels: [up] });
  expect(shown(table, later(1, { featureLevel: up }, { featureLevel: up })).broken).toBe(
    'builds-support-the-feature-level',
  );
  expect(shown(table, risen, { ...risen, featureLevel: up - 1, tableVersion: risen.tableVersion + 1 }).broken).toBe(
    'builds-support-the-feature-level',
  );
});
