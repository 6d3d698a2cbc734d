/** Dashboards are created, edited and deleted. Each must be as its last acknowledged change has left it. */
import { isLogboomError } from '../../../src/client/index.js';
import type { Run, Workload } from '../run.js';
import type { Site } from '../site.js';

const kind = 'dashboard';
const names = ['Shop', 'Till', 'Stock', 'Fleet', 'Jobs', 'Edge'];

export function savedViews(run: Run, { owner }: Site): Workload {
  const random = run.random();
  /** The queries that each one's panel may have, which are several after a change without an answer. Undefined means deleted. */
  const possible = new Map<string, (string | undefined)[]>(names.map((name) => [name, [undefined]]));
  let edits = 0;

  /** Answers the version of the dashboard, if it exists. */
  const verify = async (name: string): Promise<string | undefined> => {
    const status = await owner.views.get(kind, name).catch((error: unknown) => {
      if (isLogboomError(error, 'VIEW_NOT_FOUND')) return undefined;
      throw error;
    });
    const [query, expected] = [status?.view.panels[0]?.query, possible.get(name)!];
    if (!expected.includes(query)) run.found('a dashboard is not as saved', JSON.stringify({ name, query, expected }));
    return status?.view.version;
  };

  const change = async (): Promise<boolean> => {
    const name = random.pick(names);
    const version = await verify(name);
    const query = version !== undefined && random.below(4) === 0 ? undefined : `order>=${edits++}`;
    possible.get(name)!.push(query);
    if (query === undefined) await owner.views.delete(kind, name, { version: version! });
    else await owner.views.apply([{ kind, name, version, panels: [{ title: 'Orders', topic: 'orders', query }] }]);
    possible.set(name, [query]);
    return true;
  };

  return {
    name: 'saved dashboards',
    work: () => run.repeat('changes of dashboards', 4000, change),
    async check() {
      for (const name of names) await run.persist('last reads', () => verify(name));
      return `${names.length} compared after ${edits} edits`;
    },
  };
}
