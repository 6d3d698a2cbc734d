/** Turns the names of fields, as their senders wrote them, into labels that LogQL can group by. */
import { detectedLevelLabel, isBeyondAscii, labelName } from '../../services/query/common/records.js';
import { keyOfShown } from '../../services/query/common/shown-fields.js';
import { UsageError } from '../common/failure.js';
import { quote } from '../search/logql.js';
import type { ToolCall } from './scope.js';

export interface Grouping {
  /** These stages follow the log query. */
  readonly stages: string;
  readonly names: readonly string[];
  /** Each label that the stages set has the name that was asked for here. */
  readonly keys: ReadonlyMap<string, string>;
}

/** @throws UsageError */
export async function groupingOf(asked: readonly string[], { client, options }: ToolCall): Promise<Grouping> {
  const names = asked.map((name) => (name === 'level' ? detectedLevelLabel : labelName(name)));
  const keys = new Map<string, string>();
  if (asked.every((name) => name === labelName(name))) return { stages: '', names, keys };
  // A search compiles to `field()` only if every node knows it.
  if (!(await client.search.compile('a==b', options)).query.includes('field(')) {
    const lost = asked.find(isBeyondAscii);
    if (lost === undefined) return { stages: '', names, keys };
    throw new UsageError(`a node runs an earlier release, which cannot group by ${lost}; upgrade it`);
  }
  for (const [at, name] of asked.entries()) {
    if (name === labelName(name)) continue;
    names[at] = `__by_${at}`;
    keys.set(`__by_${at}`, name);
  }
  const assignments = [...keys].map(([label, name]) => `${label}=field(${quote(keyOfShown(name))})`);
  return { stages: `\n| label_format ${assignments.join(', ')}`, names, keys };
}
