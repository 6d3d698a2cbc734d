import { expect, onTestFinished, test, vi } from 'vitest';
import { planOf } from './plan.js';
import { Run } from './run.js';

test('work that has ceased before the last third is a finding', () => {
  const run = new Run(planOf({}));
  let minutes = 0;
  const spies = [
    vi.spyOn(run, 'elapsedMs', 'get').mockImplementation(() => minutes * 60_000),
    vi.spyOn(run, 'say').mockImplementation(() => {}),
  ];
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  for (; minutes < 30; minutes++) {
    run.count('steady');
    run.count('ceased', minutes < 19 ? 1 : 0);
  }
  for (const name of ['steady', 'ceased', 'never']) run.requireLately(name);
  expect(run.findings).toEqual([expect.stringMatching(/^not exercised .*\(2\)\n.* ceased\n.* never$/)]);
});
