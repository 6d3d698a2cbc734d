/** The lines of a run. They are written to a file once, from which both servers and the oracles get them. */
import { createReadStream, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { readPieces } from '../corpus/corpus.js';
import { Fleet, stepMs, type Plan, type Subjects } from '../fleet/fleet.js';
import { pushBodyOf } from '../fleet/senders.js';
import { dashboardQuestions } from './dashboards.js';
import { everydayQuestions } from './everyday.js';
import { NestedLines } from './nested-lines.js';
import { nestedQuestions } from './nested-questions.js';
import { spanMs, type Line, type Question } from './question.js';
import { slowFleetQuestions, slowNestedQuestions } from './slow.js';

export interface DataSet {
  readonly lines: number;
  readonly make: (plan: Plan) => { readonly subjects: Subjects; pushes(): Iterable<string> };
  readonly questions: Readonly<Record<string, (subjects: Subjects) => Question[]>>;
}

/** What is kept beside the lines. */
export interface Facts extends Subjects, Pick<Plan, 'startMs' | 'endMs'> {
  /** The right answers that are known so far, by their queries. */
  readonly answers: Record<string, number>;
}

interface Push {
  readonly streams: readonly { readonly stream: Line['labels']; readonly values: readonly [string, string][] }[];
}

const linesPerRequest = 200;

function fleetOf(plan: Plan): ReturnType<DataSet['make']> {
  const fleet = new Fleet(plan, readPieces().pieces);
  return {
    subjects: fleet.subjects,
    *pushes() {
      for (const burst of fleet.bursts()) yield pushBodyOf(burst);
    },
  };
}

export const dataSets = {
  fleet: {
    lines: 2_000_000,
    make: fleetOf,
    questions: { everyday: everydayQuestions, dashboards: dashboardQuestions, slow: slowFleetQuestions },
  },
  nested: {
    lines: 300_000,
    make: (plan) => new NestedLines(plan),
    questions: { nested: nestedQuestions, slow: slowNestedQuestions },
  },
} as Readonly<Record<string, DataSet>>;

const pushesFile = (directory: string): string => path.join(directory, 'pushes.jsonl');
const factsFile = (directory: string): string => path.join(directory, 'facts.json');

export const pushesIn = (directory: string): AsyncIterable<string> =>
  createInterface({ input: createReadStream(pushesFile(directory), { highWaterMark: 2 ** 20 }) });

/** Writes the lines, unless the directory has them already. */
export async function prepare(directory: string, { make }: DataSet, lines: number, seed: number): Promise<Facts> {
  if (existsSync(factsFile(directory))) return JSON.parse(readFileSync(factsFile(directory), 'utf8')) as Facts;
  console.log(`writing ${lines} lines to ${directory}`);
  const endMs = Math.floor(Date.now() / stepMs) * stepMs;
  const times = { startMs: endMs - spanMs, endMs };
  const source = make({ lines, linesPerRequest, seed, ...times });
  function* withLineEnds(): Generator<string> {
    for (const body of source.pushes()) yield `${body}\n`;
  }
  mkdirSync(directory, { recursive: true });
  await writeFile(pushesFile(directory), withLineEnds());
  const facts = { ...source.subjects, ...times, answers: {} };
  writeFileSync(factsFile(directory), JSON.stringify(facts));
  return facts;
}

/** Adds the answers that `facts` lacks. */
export async function workOutAnswers(directory: string, facts: Facts, questions: readonly Question[]): Promise<void> {
  const open = questions.flatMap(({ logql, oracle }) =>
    oracle === undefined || logql in facts.answers ? [] : [{ logql, oracle: oracle() }],
  );
  if (open.length === 0) return;
  console.log(`working out ${open.length} answers`);
  for await (const body of pushesIn(directory)) {
    for (const { stream: labels, values } of (JSON.parse(body) as Push).streams) {
      for (const [, text] of values) {
        const line = { text, labels, json: text.startsWith('{') ? (JSON.parse(text) as never) : undefined };
        for (const { oracle } of open) oracle.add(line);
      }
    }
  }
  for (const { logql, oracle } of open) facts.answers[logql] = oracle.answer();
  writeFileSync(factsFile(directory), JSON.stringify(facts));
}
