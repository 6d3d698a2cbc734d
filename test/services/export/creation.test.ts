/** The creation of an export in a cluster whose store fails. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { exportsLocation } from '../../../cluster-sim/exports/export-world.js';
import { makePlan } from '../../../cluster-sim/faults/make-plan.js';
import { ExportStores, unusable } from '../../../src/services/export/locations/stores.js';
import { append, simulate } from '../groups/support.js';
import { LogboomError } from '../../../src/lib/base/errors.js';

const definition = { name: 'e', topic: 't', location: `${exportsLocation}/e` };
const plan = { export: { ...makePlan(1, 'exports', 0).export!, faultChance: 0, outageChance: 0, networkMsMax: 1 } };

test.each([true, false])('a refused creation whose deletions arrive late does not harm the next (adopt: %s)', (adopt) =>
  simulate(async ({ call, cluster, world }) => {
    let late = 0;
    cluster.exports!.storeAt(definition.location).intercept = ({ kind }) => {
      if (kind !== 'delete') return undefined;
      late += 1;
      return { kind: 'happen-later', delayMs: 5000 };
    };
    const open = vi.spyOn(ExportStores.prototype, 'open').mockRejectedValueOnce(unusable('not mounted'));
    onTestFinished(() => open.mockRestore());
    await expect(call('CreateExport', { definition })).rejects.toThrow('cannot use the location: not mounted');
    expect(late).toBe(1);

    await call('CreateExport', { definition, adopt });
    await world.sleep(10_000);
    await append(call, 't', 3);
    expect((await call('FlushExport', { name: 'e' })).export).toMatchObject({ state: 'running', lagRecords: 0 });
  }, plan),
);

test('a node of release 0.2.0, which knows no trial marker, can still refuse a location', () =>
  simulate(async ({ call }) => {
    const open = vi
      .spyOn(ExportStores.prototype, 'open')
      .mockImplementation((_place, _access, _signal, kind) =>
        Promise.reject(
          kind === 'trial' ? new LogboomError('UNIMPLEMENTED', 'no such method') : unusable('not mounted'),
        ),
      );
    onTestFinished(() => open.mockRestore());
    await expect(call('CreateExport', { definition })).rejects.toThrow('cannot use the location: not mounted');
  }, plan));
