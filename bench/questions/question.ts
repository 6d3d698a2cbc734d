/** A question in both query languages, and how its right answer is worked out from the lines. */
import { linesMax } from '../driver/answers.js';

export const kinds = ['look-up', 'fields', 'scan', 'small'] as const;

export interface Line<Fields = unknown> {
  readonly text: string;
  readonly labels: Readonly<Record<string, string>>;
  /** A line of plain text has no fields. */
  readonly json: Fields | undefined;
}

/** Works out an answer as one number: the lines that it has, the sum of its samples, or the length of its list. */
export interface Oracle<Fields> {
  add(line: Line<Fields>): void;
  answer(): number;
}

export interface Question<Fields = never> {
  readonly kind: (typeof kinds)[number];
  readonly name: string;
  /** A query, or a route below `/loki/api/v1`. A query over `wholeRange` is asked for one instant. */
  readonly logql: string;
  /** A query, or a route below `/select/logsql`. */
  readonly logsql: string;
  readonly oracle?: () => Oracle<Fields>;
}

export const wholeRange = '[6h]';
export const spanMs = 6 * 3_600_000;
export const newest = `| sort by (_time desc) limit ${linesMax}`;
export const perStep = '| stats by (_time:5m) count()';

export const route = (path: string, parameters: Readonly<Record<string, string>> = {}): string =>
  `${path}?${new URLSearchParams(parameters).toString()}`;

type Of<Fields, Value> = (line: Line<Fields>) => Value | false | undefined;

export const sumOf =
  <Fields>(valueOf: Of<Fields, number | true>, max = Infinity) =>
  (): Oracle<Fields> => {
    let sum = 0;
    return { add: (line) => void (sum += Number(valueOf(line) ?? 0)), answer: () => Math.min(max, sum) };
  };

export const pageOf = <Fields>(matches: Of<Fields, true>): (() => Oracle<Fields>) => sumOf(matches, linesMax);

const grouping =
  <Fields>(keyOf: Of<Fields, string>, answerOf: (counts: number[]) => number) =>
  (): Oracle<Fields> => {
    const counts = new Map<string, number>();
    return {
      add(line) {
        const key = keyOf(line);
        if (typeof key === 'string') counts.set(key, (counts.get(key) ?? 0) + 1);
      },
      answer: () => answerOf([...counts.values()]),
    };
  };

export const distinctOf = <Fields>(keyOf: Of<Fields, string>): (() => Oracle<Fields>) =>
  grouping(keyOf, (counts) => counts.length);

export const topTenOf = <Fields>(keyOf: Of<Fields, string>): (() => Oracle<Fields>) =>
  grouping(keyOf, (counts) =>
    counts
      .sort((a, b) => b - a)
      .slice(0, 10)
      .reduce((sum, count) => sum + count, 0),
  );
