/** What both servers are asked, and the answers that ripgrep finds in the corpus. */
import { execFileSync, spawnSync } from 'node:child_process';
import path from 'node:path';
import type { Answer, Query } from '../driver/answers.js';
import { topic } from '../support/nodes.js';

export interface Question extends Query {
  /** Lines, or for a count its value; by `app` for a count by label. */
  readonly expected: Answer;
  /** Where VictoriaLogs is asked for whole words, which is its quickest way. */
  readonly expectedOfPeer?: Answer;
}

export interface Workload {
  readonly name: string;
  /** The first is timed apart from the others. */
  readonly questions: readonly Question[];
}

/** Times of a few milliseconds vary much more than those of seconds. */
const timedRuns = { quick: 21, scan: 5, slow: 3 };
const word = 'error';
const expression = '(?i)failed password for [a-z]+';
const blockId = String.raw`blk_\d{19}\b`;
const all = `{topic="${topic}"}`;
const countOf = (filter: string): string => `sum(count_over_time(${all} ${filter} [7d]))`;

export function workloadsOf(ripgrep: string, corpus: string): Workload[] {
  const countsByFile = (...flags: string[]): Answer => {
    const { stdout } = spawnSync(ripgrep, ['--count', '--text', ...flags, corpus], { encoding: 'utf8' });
    const rows = [...stdout.matchAll(/^(.*):(\d+)$/gm)];
    return new Map(rows.map(([, file = '', count]) => [path.parse(file).name, Number(count)]));
  };
  const total = (...flags: string[]): number => [...countsByFile(...flags).values()].reduce((sum, n) => sum + n, 0);
  const count = (...flags: string[]): Answer => new Map([['', total(...flags)]]);
  const absent = [blockId, word, expression].find((pattern) => total(pattern) === 0);
  if (absent !== undefined)
    throw new Error(`no line of the corpus matches ${absent}: add Loghub's HDFS and OpenSSH logs, or use made-up logs`);
  const ids = rareIds(ripgrep, corpus);
  const repeated = (runs: number, question: Question): Question[] => Array<Question>(runs + 1).fill(question);
  return [
    {
      name: 'a rare id',
      questions: ids.map((id) => ({
        kind: 'lines',
        logql: `${all} |= "${id}"`,
        logsql: id,
        expected: count('-F', id),
        expectedOfPeer: count('-wF', id),
      })),
    },
    {
      name: '16 bytes of that id',
      questions: ids
        .map((id) => id.slice(5, 21))
        .map((part) => ({
          kind: 'lines',
          logql: `${all} |= "${part}"`,
          logsql: `*${part}*`,
          expected: count('-F', part),
        })),
    },
    {
      name: 'count of a common word',
      questions: repeated(timedRuns.scan, {
        kind: 'instant',
        logql: countOf(`|= "${word}"`),
        logsql: `${word} | count() as n`,
        expected: count('-F', word),
        expectedOfPeer: count('-wF', word),
      }),
    },
    {
      name: 'count of a substring',
      questions: repeated(timedRuns.scan, {
        kind: 'instant',
        logql: countOf(`|= "${word.slice(1)}"`),
        logsql: `*${word.slice(1)}* | count() as n`,
        expected: count('-F', word.slice(1)),
      }),
    },
    {
      name: 'regular expression',
      questions: repeated(timedRuns.slow, {
        kind: 'instant',
        logql: countOf(`|~ "${expression}"`),
        logsql: `~"${expression}" | count() as n`,
        expected: count(expression),
      }),
    },
    {
      name: 'count by label',
      questions: repeated(timedRuns.quick, {
        kind: 'instant',
        by: 'app',
        logql: `sum by (app) (count_over_time(${all} [7d]))`,
        logsql: '* | stats by (app) count() as n',
        expected: countsByFile('.'),
      }),
    },
    {
      name: 'newest 100 of a common word',
      questions: repeated(timedRuns.quick, {
        kind: 'lines',
        logql: `${all} |= "${word}"`,
        logsql: `${word} | sort by (_time desc) limit 100`,
        expected: count('-F', word),
        expectedOfPeer: new Map([['', Math.min(100, total('-wF', word))]]),
      }),
    },
  ];
}

/** Ids of HDFS blocks, from all over the corpus. */
function rareIds(ripgrep: string, corpus: string): string[] {
  const flags = ['--only-matching', '--no-filename', '--sort=path', blockId, corpus];
  const ids = execFileSync(ripgrep, flags, { encoding: 'utf8', maxBuffer: 2 ** 30 }).split('\n');
  return Array.from(
    { length: timedRuns.quick + 1 },
    (_, at) => ids[Math.floor(((at + 0.5) * ids.length) / (timedRuns.quick + 1))] ?? '',
  );
}
