/** A surface is a set of facts, a line of text each. A later build must show all facts of a release, and may show more. */
import type { Build } from '../support/build.js';
import { agentSettingFacts } from './agent-settings.js';
import { commandFacts } from './commands.js';
import { metricFacts, settingFacts } from './documented.js';
import { packageFacts } from './packages.js';
import { protoFacts } from './proto.js';
import { chartFacts, customResourceFacts, openApiFacts } from './schemas.js';

/** All that can be learned without a server. */
export async function declaredFacts(build: Build): Promise<string[]> {
  return [
    ...protoFacts(build),
    ...(await packageFacts(build)),
    ...(await commandFacts(build)),
    ...settingFacts(build),
    ...metricFacts(build),
    ...(await agentSettingFacts(build)),
    ...openApiFacts(build),
    ...chartFacts(build),
    ...customResourceFacts(build),
  ];
}

/** Defaults that were changed on purpose. docs/reference/compatibility.md lists them. */
const changedDefaults: ReadonlyMap<string, string> = new Map([
  ['setting snapshots.maxAgeMs is by default 1h', 'setting snapshots.maxAgeMs is by default 5m'],
]);

/** The facts of `released` that `present` breaks. */
export function missingFacts(released: readonly string[], present: readonly string[]): string[] {
  const shown = new Set(present);
  const isShown = (fact: string): boolean => shown.has(fact) || shown.has(changedDefaults.get(fact) ?? fact);
  return released.filter((fact) => !isShown(fact) && !needsLess(fact, present) && !isOfUnseenSeries(fact, shown));
}

/** `PLACE needs [a b]` lists what a caller must give. Asking for less of it breaks nobody; asking for more does. */
function needsLess(fact: string, present: readonly string[]): boolean {
  const [place, before] = fact.split(' needs ');
  if (before === undefined) return false;
  const namesIn = (list: string): string[] => list.match(/[^[\] ]+/g) ?? [];
  const prefix = `${place} needs `;
  return present.some(
    (other) =>
      other.startsWith(prefix) && namesIn(other.slice(prefix.length)).every((name) => namesIn(before).includes(name)),
  );
}

/** A metric appears with its first value, which for some is a matter of chance. Its `metric` fact holds name and type. */
function isOfUnseenSeries(fact: string, shown: ReadonlySet<string>): boolean {
  const [kind, name] = fact.split(' ');
  return kind === 'series' && !shown.has(`series ${name}`);
}
