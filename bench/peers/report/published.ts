/** The tables of docs/overview/benchmarks.md, made from one results file: no I/O. */
import { publishedRun, publishedSystems, publishedWorkloads } from '../published-run.js';
import { systems } from '../systems/catalogue.js';
import type { System, SystemName } from '../systems/system.js';
import { workloads } from '../workloads.js';
import type { Workload } from '../workloads.js';
import { digits, spreadText, table } from './markdown.js';
import { best, spread } from './results.js';
import type { Results } from './results.js';

const systemOf = (name: SystemName): System => systems.find((each) => each.name === name) as System;
const titleOf = (name: SystemName): string => systemOf(name).title;
const workloadOf = (name: string): Workload => workloads.find((each) => each.name === name) as Workload;

const costs = [
  ['append-1k-text', 'serverCpuMsPerMb', '1 KiB appends: CPU ms per MB'],
  ['append-1k-text', 'serverMemoryMb', '1 KiB appends: anonymous memory, MB'],
  ['append-1k-text', 'diskBytesPerByte', '1 KiB appends: disk writes per byte'],
  ['append-4k-text', 'catchUpSeconds', '4 KiB appends: busy afterwards, s'],
  ['append-64k-random', 'diskBytesPerByte', '64 KiB appends: disk writes per byte'],
  ['read-text', 'filledMb', 'MB read'],
  ['restart', 'filledMb', 'MB stored before the restart'],
] as const;

const blocks: Readonly<Record<string, (results: Results, runs: readonly Results[]) => string>> = {
  run: (_, runs) => runs.map(run).join('\n\nA later run replaces the figures of its workloads:\n\n'),
  systems: everySystem,
  costs: costTable,
};

/**
 * Fills each `<!-- peers:NAME -->` … `<!-- /peers -->` of a page.
 *
 * @param rerun a later run of some workloads, which replaces all their figures, so that no ratio compares two runs
 * @throws Error for an unknown name, and for results that are incomplete
 */
export function withTables(page: string, whole: Results, rerun?: Results): string {
  const results = rerun ? withRerun(whole, rerun) : whole;
  requireComplete(results);
  return page.replaceAll(/<!-- peers:(\w+) -->.*?<!-- \/peers -->/gs, (_, name: string) => {
    const block = blocks[name];
    if (block === undefined)
      throw new Error(`there is no table "${name}"; there are ${Object.keys(blocks).join(', ')}`);
    return `<!-- peers:${name} -->\n\n${block(results, rerun ? [whole, rerun] : [whole])}\n\n<!-- /peers -->`;
  });
}

function withRerun(whole: Results, { rows, failures }: Results): Results {
  const replaced = new Set([...rows, ...failures].map(({ workload }) => workload));
  const isKept = ({ workload }: { readonly workload: string }): boolean => !replaced.has(workload);
  return {
    ...whole,
    rows: [...whole.rows.filter(isKept), ...rows],
    failures: [...whole.failures.filter(isKept), ...failures],
  };
}

/** A peer that is left out could be the best one. */
function requireComplete({ rows, failures }: Results): void {
  const tried = [...rows, ...failures];
  for (const [name, own] of publishedRun) {
    if (name !== 'logboom' && !systemOf(name).isPeer) continue;
    const missing = own.find((workload) => !tried.some((each) => each.system === name && each.workload === workload));
    if (missing !== undefined) throw new Error(`${name} has not run ${missing}; publish a run of --published`);
  }
}

function run({ command, commit, machine, textSource }: Results): string {
  return `\`\`\`sh\n${command}\n\`\`\`\n\nCommit ${commit}, on ${machine}. The log text is ${textSource}.`;
}

function cell(results: Results, system: SystemName, workload: Workload): string {
  const found = best(results, system, workload);
  const failed = results.failures.filter((each) => each.system === system && each.workload === workload.name).length;
  if (found === undefined) return failed === 0 ? '-' : 'failed';
  return failed === 0 ? spreadText(found) : `${spreadText(found)}; ${failed} failed`;
}

const label = ({ description, headline }: Workload): string => `${description} (${headline.unit})`;

const systemsIn = ({ rows, failures }: Results): SystemName[] =>
  publishedSystems.filter((name) => [...rows, ...failures].some(({ system }) => system === name));

function everySystem(results: Results): string {
  const lines = publishedWorkloads
    .map(workloadOf)
    .map((workload) => [label(workload), ...systemsIn(results).map((name) => cell(results, name, workload))]);
  const failures = new Set(
    results.failures.map(({ system, workload, failed }) => `- ${titleOf(system)} failed \`${workload}\`: ${failed}`),
  );
  return [table(['workload', ...systemsIn(results).map(titleOf)], lines), '', ...failures].join('\n').trim();
}

function costTable(results: Results): string {
  const lines = costs.map(([workload, figure, title]) => [
    title,
    ...systemsIn(results).map((system) => {
      const codec = best(results, system, workloadOf(workload))?.codec;
      const own = results.rows.filter(
        (each) => each.system === system && each.workload === workload && each.codec === codec,
      );
      return digits(spread(own, figure)?.median ?? Number.NaN);
    }),
  ]);
  return table(['all three servers', ...systemsIn(results).map(titleOf)], lines);
}
