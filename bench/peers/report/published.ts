/** The tables of README.md and docs/overview/benchmarks.md, made from one results file: no I/O. */
import { systems } from '../systems/catalogue.js';
import type { System, SystemName } from '../systems/system.js';
import { workloads } from '../workloads.js';
import type { Workload } from '../workloads.js';
import { digits, spreadText, table } from './markdown.js';
import { best, leadOverBest, spread, timesAsGood } from './results.js';
import type { Results } from './results.js';

const roundsMin = 3;

const peers = systems.filter(({ isPeer }) => isPeer);
const syncing = peers.filter(({ syncs }) => syncs);
const compared = ['logboom', ...peers.map(({ name }) => name)] as const;

const headlines = ['append-4k-text', 'failover', 'restart'];

const costs = [
  ['append-1k-text', 'serverCpuMsPerMb', 'CPU of the servers, ms per MB'],
  ['append-1k-text', 'serverMemoryMb', 'anonymous memory of the servers, MB'],
  ['append-1k-text', 'diskBytesPerByte', 'bytes written to disk per byte'],
  ['append-64k-random', 'diskBytesPerByte', 'bytes written to disk per byte'],
  ['read-text', 'filledMb', 'MB read'],
  ['read-random', 'filledMb', 'MB read'],
  ['restart', 'filledMb', 'MB stored'],
] as const;

const blocks: Readonly<Record<string, (results: Results) => string>> = {
  run,
  headlines: (results) => ratios(results, headlines.map(workloadOf)),
  ratios: (results) => ratios(results, workloads),
  systems: everySystem,
  costs: costTable,
  builds,
};

/**
 * Fills each `<!-- peers:NAME -->` … `<!-- /peers -->` of a page.
 *
 * @throws Error for an unknown name, and for results that are incomplete
 */
export function withTables(page: string, results: Results): string {
  requireComplete(results);
  return page.replaceAll(/<!-- peers:(\w+) -->.*?<!-- \/peers -->/gs, (_, name: string) => {
    const block = blocks[name];
    if (block === undefined)
      throw new Error(`there is no table "${name}"; there are ${Object.keys(blocks).join(', ')}`);
    return `<!-- peers:${name} -->\n\n${block(results)}\n\n<!-- /peers -->`;
  });
}

/** A peer that is left out could be the best one. */
function requireComplete({ rows, failures }: Results): void {
  const tried = [...rows, ...failures];
  for (const { name, without } of workloads) {
    for (const system of compared.filter((each) => without[each] === undefined)) {
      const own = tried.filter((each) => each.system === system && each.workload === name);
      const rounds = new Set(own.map(({ round }) => round)).size;
      if (rounds < roundsMin)
        throw new Error(`${system} has ${rounds} rounds of ${name}; publishing needs ${roundsMin}`);
    }
  }
}

const workloadOf = (name: string): Workload => workloads.find((each) => each.name === name) as Workload;

const ratioText = (ratio: number): string => (ratio < 10 ? ratio.toPrecision(2) : ratio.toFixed(0));

function run({ command, commit, machine, textSource, rows }: Results): string {
  const rounds = Math.max(...rows.map(({ round }) => round));
  return `\`\`\`sh\n${command}\n\`\`\`\n\n${rounds} rounds at commit ${commit}, on ${machine}. The log text is ${textSource}.`;
}

function ratios(results: Results, shown: readonly Workload[]): string {
  const against = (among: readonly System[], workload: Workload): string => {
    const lead = leadOverBest(results, among, workload);
    return lead === undefined ? '-' : `**${ratioText(lead.ratio)}** (${lead.peer.title})`;
  };
  const lines = shown.map((workload) => {
    const own = best(results, 'logboom', workload);
    const figure = own === undefined ? 'failed' : `${digits(own.median)} ${workload.headline.unit}`;
    return [workload.description, figure, against(peers, workload), against(syncing, workload)];
  });
  return table(['workload', 'Logboom', 'ratio to the best peer', 'to the best that syncs'], lines);
}

function cell(results: Results, system: SystemName, workload: Workload): string {
  const found = best(results, system, workload);
  const failed = results.failures.filter((each) => each.system === system && each.workload === workload.name).length;
  if (found === undefined) return failed === 0 ? '-' : 'failed';
  return failed === 0 ? spreadText(found) : `${spreadText(found)}; ${failed} failed`;
}

const label = ({ name, headline }: Workload): string => `\`${name}\`, ${headline.unit}`;
const titleOf = (name: SystemName): string => systems.find((each) => each.name === name)?.title ?? name;

function everySystem(results: Results): string {
  const shown = [...compared, 'bare'] as const;
  const lines = workloads.map((workload) => [label(workload), ...shown.map((name) => cell(results, name, workload))]);
  const failures = new Set(
    results.failures.map(({ system, workload, failed }) => `- ${titleOf(system)} failed \`${workload}\`: ${failed}`),
  );
  return [table(['workload', ...shown.map(titleOf)], lines), '', ...failures].join('\n').trim();
}

function costTable(results: Results): string {
  const lines = costs.map(([workload, figure, title]) => [
    `\`${workload}\`: ${title}`,
    ...compared.map((system) => {
      const codec = best(results, system, workloadOf(workload))?.codec;
      const own = results.rows.filter(
        (each) => each.system === system && each.workload === workload && each.codec === codec,
      );
      return digits(spread(own, figure)?.median ?? Number.NaN);
    }),
  ]);
  return table(['cost', ...compared.map(titleOf)], lines);
}

function builds(results: Results): string {
  const lines = workloads.flatMap((workload) => {
    const [on, off, release] = (['logboom', 'logboom-no-index', 'logboom-release'] as const).map((name) =>
      best(results, name, workload),
    );
    if (on === undefined || off === undefined || release === undefined) return [];
    const toRelease = [off, on].map(({ median }) =>
      ratioText(timesAsGood(median, release.median, workload.headline.better)),
    );
    return [[label(workload), spreadText(release), spreadText(off), ...toRelease]];
  });
  return table(['workload', '0.1.0', 'index off', 'ratio to 0.1.0, index off', 'ratio to 0.1.0, index on'], lines);
}
