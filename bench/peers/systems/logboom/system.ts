import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { today } from '../../../../test/released/support/build.js';
import { portsPerNode } from '../system.js';
import type { ClusterLayout, ClusterSettings, System } from '../system.js';

export const logboom: System = {
  name: 'logboom',
  title: 'Logboom',
  isPeer: false,
  hasJit: true,
  acknowledged: 'fdatasync has returned on two of three nodes, and the leader has applied it',
  syncs: true,
  batching:
    'the client puts the records of one stream that wait into one append; four appends of at most 1 MiB in flight, 4 MiB before compression',
  codecs: ['none', 'zstd'],
  recommendedCodec: 'zstd',
  needs: [],
  layOut: async (settings) => layOut(settings),
};

/** The index costs most in these. */
const indexed = ['append-100b-one', 'append-100b-text', 'append-1k-text', 'append-4k-text', 'streams-1000'];

/** The client package differs only in its zstd, which is WebAssembly. */
const compressed = ['append-100b-text', 'append-1k-text', 'append-64k-text', 'read-text'];

export const logbooms: readonly System[] = [
  logboom,
  { ...logboom, name: 'logboom-no-index', title: 'Logboom, index off', only: indexed },
  {
    ...logboom,
    name: 'logboom-package',
    title: 'Logboom, logboom-client',
    only: compressed,
    layOut: async (settings) => {
      execFileSync(process.execPath, [today.path('scripts/pack-client.mjs')]);
      return layOut(settings);
    },
  },
];

function layOut({ directory, ports, partitions }: ClusterSettings): ClusterLayout {
  const at = (node: number, port: number): number => ports[node * portsPerNode + port] as number;
  const members = [0, 1, 2].map((node) => `${node + 1}@127.0.0.1:${at(node, 2)}`).join(',');
  return {
    endpoints: [0, 1, 2].map((node) => `127.0.0.1:${at(node, 0)}`),
    metricsPorts: [0, 1, 2].map((node) => at(node, 1)),
    nodes: [0, 1, 2].map((node) => ({
      program: process.execPath,
      args: [
        ...today.server,
        `--node-id=${node + 1}`,
        '--host=127.0.0.1',
        `--port=${at(node, 0)}`,
        `--http-port=${at(node, 1)}`,
        `--cluster-link-port=${at(node, 2)}`,
        `--cluster-nodes=${members}`,
        `--data-dir=${path.join(directory, `n${node + 1}`)}`,
        // As `logboom cluster local` and every real cluster have it: without one the log is never trimmed.
        `--snapshots-repository=${path.join(directory, 'snapshots')}`,
        `--partitions=${partitions}`,
        '--log-level=warn',
      ],
      readyUrl: `http://127.0.0.1:${at(node, 1)}/readyz`,
    })),
  };
}
