/** The tables of README.md and docs/overview/benchmarks.md, made from one results file: no I/O. */
import { publishedRun, publishedSystems, publishedWorkloads } from '../published-run.js';
import { systems } from '../systems/catalogue.js';
import type { System, SystemName } from '../systems/system.js';
import { workloads } from '../workloads.js';
import type { Workload } from '../workloads.js';
import { digits, spreadText, table } from './markdown.js';
import { best, leadOverBest, spread, timesAsGood } from './results.js';
import type { Results } from './results.js';

const systemOf = (name: SystemName): System => systems.find((each) => each.name === name) as System;
const titleOf = (name: SystemName): string => systemOf(name).title;
const workloadOf = (name: string): Workload => workloads.find((each) => each.name === name) as Workload;

const syncing = publishedSystems.map(systemOf).filter(({ syncs }) => syncs);
const headlines = ['append-100b-text', 'append-4k-text', 'failover', 'restart'];

const costs = [
  ['append-1k-text', 'catchUpSeconds', 'busy after the load, s'],
  ['append-1k-text', 'serverCpuMsPerMb', 'CPU of the servers, ms per MB'],
  ['append-1k-text', 'serverMemoryMb', 'anonymous memory of the servers, MB'],
  ['append-1k-text', 'diskBytesPerByte', 'bytes written to disk per byte'],
  ['append-4k-text', 'catchUpSeconds', 'busy after the load, s'],
  ['append-64k-random', 'diskBytesPerByte', 'bytes written to disk per byte'],
  ['read-text', 'filledMb', 'MB read'],
  ['restart', 'filledMb', 'MB stored'],
] as const;

const blocks: Readonly<Record<string, (results: Results, runs: readonly Results[]) => string>> = {
  run: (_, runs) => runs.map(run).join('\n\nA later run replaces the figures of its workloads:\n\n'),
  headlines: (results) => ratios(results, headlines, ['kafka']),
  ratios: (results) => ratios(results, publishedWorkloads, ['kafka', 'logboom-release']),
  index: indexTable,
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

const ratioText = (ratio: number): string => `**${ratio < 10 ? ratio.toPrecision(2) : ratio.toFixed(0)}**`;

function run({ command, commit, machine, textSource }: Results): string {
  return `\`\`\`sh\n${command}\n\`\`\`\n\nCommit ${commit}, on ${machine}. The log text is ${textSource}.`;
}

/** @param others get a column each, behind that of the best peer that syncs */
function ratios(results: Results, shown: readonly string[], others: readonly SystemName[]): string {
  const lines = shown.map(workloadOf).map((workload) => {
    const { unit, better } = workload.headline;
    const own = best(results, 'logboom', workload);
    const lead = leadOverBest(results, syncing, workload);
    const toOthers = others.map((name) => {
      const other = best(results, name, workload);
      return own && other ? ratioText(timesAsGood(own.median, other.median, better)) : '-';
    });
    const toSyncing = lead ? `${ratioText(lead.ratio)} (${lead.peer.title})` : '-';
    return [workload.description, own ? `${digits(own.median)} ${unit}` : 'failed', toSyncing, ...toOthers];
  });
  const head = ['workload', 'Logboom', 'ratio to the best peer that syncs'];
  return table([...head, ...others.map((name) => `to ${titleOf(name)}`)], lines);
}

function indexTable(results: Results): string {
  const compared: readonly SystemName[] = ['logboom', 'logboom-no-index'];
  const lines = (publishedRun.get('logboom-no-index') ?? []).map(workloadOf).map((workload) => {
    const kafka = best(results, 'kafka-sync', workload);
    const cells = compared.flatMap((name) => {
      const own = best(results, name, workload);
      return [cell(results, name, workload), own && kafka ? ratioText(own.median / kafka.median) : '-'];
    });
    return [label(workload), cell(results, 'kafka-sync', workload), ...cells];
  });
  return table(['workload', titleOf('kafka-sync'), ...compared.flatMap((name) => [titleOf(name), 'ratio'])], lines);
}

function cell(results: Results, system: SystemName, workload: Workload): string {
  const found = best(results, system, workload);
  const failed = results.failures.filter((each) => each.system === system && each.workload === workload.name).length;
  if (found === undefined) return failed === 0 ? '-' : 'failed';
  return failed === 0 ? spreadText(found) : `${spreadText(found)}; ${failed} failed`;
}

const label = ({ name, headline }: Workload): string => `\`${name}\`, ${headline.unit}`;

function everySystem(results: Results): string {
  const lines = publishedWorkloads
    .map(workloadOf)
    .map((workload) => [label(workload), ...publishedSystems.map((name) => cell(results, name, workload))]);
  const failures = new Set(
    results.failures.map(({ system, workload, failed }) => `- ${titleOf(system)} failed \`${workload}\`: ${failed}`),
  );
  return [table(['workload', ...publishedSystems.map(titleOf)], lines), '', ...failures].join('\n').trim();
}

function costTable(results: Results): string {
  const lines = costs.map(([workload, figure, title]) => [
    `\`${workload}\`: ${title}`,
    ...publishedSystems.map((system) => {
      const codec = best(results, system, workloadOf(workload))?.codec;
      const own = results.rows.filter(
        (each) => each.system === system && each.workload === workload && each.codec === codec,
      );
      return digits(spread(own, figure)?.median ?? Number.NaN);
    }),
  ]);
  return table(['cost', ...publishedSystems.map(titleOf)], lines);
}
