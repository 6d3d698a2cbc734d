/** What was measured, and what it comes to over the rounds: no I/O. */
import { spreadOf, type Figures } from '../../support/statistics.js';
import type { Spread } from '../../support/statistics.js';
import type { System, SystemName } from '../systems/system.js';
import type { Workload } from '../workloads.js';

export interface Row {
  readonly system: SystemName;
  readonly workload: string;
  readonly codec: string;
  readonly round: number;
  readonly figures: Figures;
}

export interface Failure extends Omit<Row, 'figures'> {
  readonly failed: string;
}

/** What a results file holds. */
export interface Results {
  readonly startedAt: string;
  readonly commit: string;
  readonly command: string;
  readonly machine: string;
  readonly textSource: string;
  readonly rows: readonly Row[];
  readonly failures: readonly Failure[];
  /** Systems that were asked for and are not on this machine, with the reason. */
  readonly missing: Readonly<Partial<Record<SystemName, string>>>;
}

/** JSON with one line for each measurement. Figures keep five digits, and failures their first line; the progress output has the rest. */
export function resultsFile({ rows, failures, ...run }: Results): string {
  const shorten = (key: string, value: unknown): unknown => {
    if (key.endsWith('UnixMs')) return undefined;
    if (key === 'failed') return String(value).split('\n')[0];
    return typeof value === 'number' ? Number(value.toPrecision(5)) : value;
  };
  const lines = (items: readonly object[]): string =>
    `[\n${items.map((item) => JSON.stringify(item, shorten)).join(',\n')}\n]`;
  return `${JSON.stringify(run).slice(0, -1)},\n"failures":${lines(failures)},\n"rows":${lines(rows)}}\n`;
}

export function merge(all: readonly Results[]): Results {
  const [first] = all;
  if (first === undefined) throw new Error('there are no results');
  const other = all.find(({ commit }) => commit !== first.commit);
  if (other !== undefined) throw new Error(`the results are of different commits: ${first.commit} and ${other.commit}`);
  return {
    ...first,
    rows: all.flatMap(({ rows }) => rows),
    failures: all.flatMap(({ failures }) => failures),
    missing: Object.assign({}, ...all.map(({ missing }) => missing)) as Results['missing'],
  };
}

/** A figure of a system in a workload, over all rounds. */
export function spread(rows: readonly Row[], figure: string): Spread | undefined {
  const values = rows.map(({ figures }) => figures[figure]).filter((value) => value !== undefined);
  return values.length === 0 ? undefined : spreadOf(values);
}

export interface Best extends Spread {
  readonly codec: string;
  readonly rounds: number;
}

/** Of the codecs that were measured, the one with the best median: a system is compared by the best that it can do. */
export function best(results: Results, system: SystemName, workload: Workload): Best | undefined {
  const { figure, better } = workload.headline;
  return bestOf(results, { system, workload: workload.name, figure, better });
}

export interface Question {
  readonly system: SystemName;
  readonly workload: string;
  readonly figure: string;
  readonly better: 'more' | 'less';
}

export function bestOf({ rows }: Results, { system, workload, figure, better }: Question): Best | undefined {
  const own = rows.filter((row) => row.system === system && row.workload === workload);
  const candidates = [...new Set(own.map(({ codec }) => codec))].flatMap((codec): Best[] => {
    const ofCodec = own.filter((row) => row.codec === codec);
    const found = spread(ofCodec, figure);
    return found === undefined ? [] : [{ ...found, codec, rounds: ofCodec.length }];
  });
  const sign = better === 'more' ? -1 : 1;
  return candidates.sort((one, other) => sign * (one.median - other.median))[0];
}

/** How many times as good the first is: above 1 it is the better one. */
export function timesAsGood(one: number, other: number, better: 'more' | 'less'): number {
  return better === 'more' ? one / other : other / one;
}

export interface Lead {
  readonly peer: System;
  /** Above 1, Logboom is the better one. */
  readonly ratio: number;
}

/** Logboom's median against that of the best peer among these systems. */
export function leadOverBest(results: Results, systems: readonly System[], workload: Workload): Lead | undefined {
  const own = best(results, 'logboom', workload);
  if (own === undefined) return undefined;
  const leads = systems.flatMap((peer): Lead[] => {
    const found = peer.isPeer ? best(results, peer.name, workload) : undefined;
    return found === undefined
      ? []
      : [{ peer, ratio: timesAsGood(own.median, found.median, workload.headline.better) }];
  });
  return leads.sort((one, other) => one.ratio - other.ratio)[0];
}
