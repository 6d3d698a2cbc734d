/** The results as Markdown tables: no I/O. */
import type { System, SystemName } from '../systems/system.js';
import type { Workload } from '../workloads.js';
import { best, leadOverBest, spread } from './results.js';
import type { Best, Results } from './results.js';
import { activityNames } from './shares.js';

export function digits(value: number): string {
  if (!Number.isFinite(value)) return '-';
  if (Math.abs(value) >= 1000) return Math.round(value).toLocaleString('en');
  return String(Number(value.toPrecision(3)));
}

const row = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [row(head), row(head.map(() => '---')), ...rows.map(row)].join('\n');
}

const codecText = ({ codec }: Best): string => (codec === 'none' ? '' : `, ${codec}`);

export function spreadText({ median, min, max, rounds }: Best): string {
  return rounds > 1 ? `${digits(median)} (${digits(min)}..${digits(max)})` : digits(median);
}

/** A line a workload: each system with its best codec, and Logboom's ratio to the best peer. */
export function comparison(results: Results, systems: readonly System[], workloads: readonly Workload[]): string {
  const head = ['', 'unit', ...systems.map(({ title }) => title), 'to the best peer', 'to the best that syncs'];
  const syncing = systems.filter(({ syncs }) => syncs);
  const lines = workloads.map((workload) => {
    const cells = systems.map((system) => {
      const found = best(results, system.name, workload);
      return found === undefined ? absence(results, system.name, workload) : `${spreadText(found)}${codecText(found)}`;
    });
    const ratios = [systems, syncing].map((peers) => {
      const lead = leadOverBest(results, peers, workload);
      return lead === undefined ? '-' : `**${digits(lead.ratio)}** (${lead.peer.name})`;
    });
    return [workload.description, workload.headline.unit, ...cells, ...ratios];
  });
  return table(head, lines);
}

function absence({ failures, missing }: Results, system: SystemName, workload: Workload): string {
  if (missing[system] !== undefined) return 'not here';
  const reason = workload.without[system];
  if (reason !== undefined) return `- (${reason})`;
  return failures.some((each) => each.system === system && each.workload === workload.name) ? 'failed' : '-';
}

const costs = [
  ['acknowledgedMbPerSecond', 'MB/s during the load'],
  ['catchUpSeconds', 'busy after it, s'],
  ['p50Ms', 'p50 ms'],
  ['p99Ms', 'p99 ms'],
  ['serverCpuMsPerMb', 'CPU ms/MB, servers'],
  ['mainThreadCpuMsPerMb', 'CPU ms/MB, busiest main thread'],
  ['mainThreadShare', "main thread's share of that server"],
  ['clientCpuMsPerMb', 'CPU ms/MB, client'],
  ['diskBytesPerByte', 'disk bytes/byte'],
  ['linkBytesPerByte', 'link bytes/byte'],
  ['raftMessagesPerAppend', 'Raft messages/append'],
  ['serverMemoryMb', 'memory MB, servers'],
  ['filledMb', 'stored before, MB'],
] as const;

/** A line a system, workload and codec: medians of all that was measured. */
export function details(results: Results, systems: readonly System[], workloads: readonly Workload[]): string {
  const head = ['', 'system', 'codec', 'rounds', 'records/s', 'MB/s', ...costs.map(([, title]) => title)];
  const lines = workloads.flatMap((workload) =>
    systems.flatMap((system) =>
      system.codecs.flatMap((codec) => {
        const rows = results.rows.filter(
          (each) => each.system === system.name && each.workload === workload.name && each.codec === codec,
        );
        if (rows.length === 0) return [];
        const cell = (figure: string): string => {
          const found = spread(rows, figure);
          return found === undefined ? '' : digits(found.median);
        };
        const rates = [cell('recordsPerSecond'), cell('mbPerSecond')];
        return [
          [workload.name, system.title, codec, String(rows.length), ...rates, ...costs.map(([figure]) => cell(figure))],
        ];
      }),
    ),
  );
  return table(head, lines);
}

/** A line for each measurement that was profiled; no table where none was. */
function profiles({ rows }: Results): readonly string[] {
  const lines = rows
    .filter(({ figures }) => figures['idle'] !== undefined)
    .map(({ workload, codec, figures }) => [
      workload,
      codec,
      ...activityNames.map((name) => (figures[name] ?? 0).toFixed(0)),
    ]);
  const caveat = 'Logboom alone was sampled while it was measured, and has paid for it.';
  return lines.length === 0 ? [] : [caveat, table(['% of all cores', 'codec', ...activityNames], lines)];
}

export function fairness(systems: readonly System[]): string {
  return table(
    ['', 'an acknowledgement means', 'many small appends'],
    systems.map(({ title, acknowledged, batching }) => [title, acknowledged, batching]),
  );
}

export interface ReportOptions {
  readonly systems: readonly System[];
  readonly workloads: readonly Workload[];
}

export function report(results: Results, { systems, workloads }: ReportOptions): string {
  const measured = workloads.filter(({ name }) => results.rows.some(({ workload }) => workload === name));
  const missing = Object.entries(results.missing).map(([system, reason]) => `- ${system} is not here: ${reason}`);
  const failed = results.failures.map(
    ({ system, workload, codec, round, failed: why }) =>
      `- ${system}, ${workload}, ${codec}, round ${round}: ${why.split('\n')[0] ?? ''}`,
  );
  return [
    `Three nodes and the client on one machine: ${results.machine}; Logboom at ${results.commit}, ${results.startedAt}. Log text: ${results.textSource}.`,
    'Medians over the rounds, with the least and the most; each system with its best codec. A ratio of **2** means that Logboom is twice as good.',
    comparison(results, systems, measured),
    fairness(systems),
    details(results, systems, measured),
    ...profiles(results),
    ...(missing.length + failed.length === 0 ? [] : [[...missing, ...failed].join('\n')]),
  ].join('\n\n');
}
