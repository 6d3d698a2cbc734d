/** A secret leaks into the orders from the start, so that it is in every tier when it is erased. */
import { filesWith } from '../../integration/erasure/traces.js';
import { until } from '../../integration/support/placement.js';
import type { Run, Workload } from '../run.js';
import { deadlineMs, type Site } from '../site.js';
import type { Orders } from './orders.js';

const secret = 'hunter2-of-the-shop';
const query = `{topic="orders"} |= "${secret}"`;

export function erasure(run: Run, { owner, cluster, repositoryDirectory }: Site, orders: Orders): Workload {
  const { topic } = orders;
  const keys: string[] = [];
  const matches = async (): Promise<number> =>
    (await run.persist('erasures', () => owner.erasures.preview(query, { deadlineMs }))).records ?? NaN;
  return {
    name: 'erasure',
    async work() {
      while (run.elapsedMs < run.plan.eraseAtMs && (await run.rest(500)))
        keys.push(await orders.append(`password=${secret}`));
      if (run.isOver) return;
      await topic.caughtUp();
      const found = await matches();
      if (found !== keys.length)
        run.found('a wrong answer', `the erasure would take ${found} records, not ${keys.length}`);
      topic.ledger.erasing(keys);
      const { id } = await run.persist('erasures', () => owner.erasures.erase(query, { deadlineMs }));
      topic.ledger.erased(Date.now());
      run.say(`${keys.length} records are hidden`);
      run.isErasing = true;
      await until('the erasure is done', async () => {
        const [{ state, waitsFor } = { state: 'not listed', waitsFor: '' }] = await owner.erasures.list({ id });
        if (state !== 'done') throw new Error(`it is ${state}: ${waitsFor}`);
        return true;
      });
      run.isErasing = false;
      run.say('the erasure is done');
    },
    async check() {
      const found = await matches();
      if (found > 0) run.found('orders: resurrected', `a search finds ${found} erased records`);
      const directories = [repositoryDirectory, ...cluster.hosts.map(({ dataDirectory }) => dataDirectory)];
      // The search takes long, and begins again whenever a running node deletes a file.
      await cluster.killAll();
      const files = await filesWith(secret, directories);
      for (const file of files) run.found('a file has erased records', file);
      return `${keys.length} records erased; ${found} are found, and ${files.length} files have them`;
    },
  };
}
