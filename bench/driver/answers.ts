/** Reduces the responses of both systems to the same numbers, and checks them. */

/** Numbers by the value of the label `by`, or else one number under the empty name. A missing number is 0. */
export type Answer = ReadonlyMap<string, number>;

export interface Query {
  readonly logql: string;
  /** It names its number `n`. */
  readonly logsql: string;
  /** The steps of a `graph` are added up, an `instant` is asked at the end, and `lines` are counted. */
  readonly kind: 'graph' | 'instant' | 'lines';
  readonly by?: string;
}

export const linesMax = 100;

interface Series {
  readonly metric?: Readonly<Record<string, string>>;
  readonly value?: [number, string];
  readonly values?: [unknown, string][];
}

function summed(numbers: readonly (readonly [key: string | undefined, value: unknown])[]): Answer {
  const sums = new Map<string, number>();
  for (const [key = '', value] of numbers) sums.set(key, (sums.get(key) ?? 0) + Number(value));
  return sums;
}

export function lokiAnswer(response: string, { kind, by = '' }: Pick<Query, 'kind' | 'by'>): Answer {
  const { result } = (JSON.parse(response) as { data: { result: Series[] } }).data;
  return summed(
    result.flatMap(({ metric, value, values = value ? [value] : [] }) =>
      values.map(([, number]) => [metric?.[by], kind === 'lines' ? 1 : number] as const),
    ),
  );
}

export function victoriaLogsAnswer(response: string, { kind, by = '' }: Pick<Query, 'kind' | 'by'>): Answer {
  const rows = response.split('\n').flatMap((line) => (line ? [JSON.parse(line) as Record<string, string>] : []));
  return summed(rows.map((row) => [row[by], kind === 'lines' ? 1 : row['n']]));
}

/** Throws unless each number of the answer is between those of `least` and `most`. */
export function check(
  { name, tolerance = 0 }: { readonly name: string; readonly tolerance?: number },
  answer: Answer,
  least: Answer,
  most: Answer = least,
): void {
  for (const key of new Set([...answer.keys(), ...most.keys()])) {
    const [got, low, high] = [answer.get(key) ?? 0, least.get(key) ?? 0, most.get(key) ?? 0];
    if (got >= low * (1 - tolerance) && got <= high * (1 + tolerance)) continue;
    throw new Error(`${name}${key && `, ${key}`}: the answer is ${got}, not ${low}${low < high ? ` to ${high}` : ''}`);
  }
}

/** A wrong answer has no time and fails the run, but the other questions are still asked. */
export async function unlessWrong(what: string, measureMs: () => Promise<number>): Promise<number> {
  try {
    return await measureMs();
  } catch (error) {
    console.error(`WRONG: ${what}: ${(error as Error).message}`);
    process.exitCode = 1;
    return Number.NaN;
  }
}
