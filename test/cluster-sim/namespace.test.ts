import { expect, test } from 'vitest';
import { Namespace } from '../../cluster-sim/simulated-file-system.js';
import { seededRandom } from '../core/state-store/support.js';

test('what was not synced in a directory that is gone does not happen in the next one of its name', () => {
  const names = new Namespace();
  names.putDirectory('/store');
  names.createFile('/store/removed', 0);
  names.sync('/store');
  names.removeFile('/store/removed');
  names.createFile('/store/made', 0);
  names.removeTree('/store');
  names.makeDirectory('/store');
  names.sync('/');
  names.sync('/store');
  names.powerLoss(seededRandom(1), { sectorBytes: 512, tornSectorsPerMille: 0 });
  expect(names.children('/store')).toEqual([]);
});
