/** What a replica keeps in memory for a segment that only the repository has. */
import { createHash } from 'node:crypto';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { ArchivedNames } from '../../../../src/core/partition/archive/archived-names.js';
import { encodeManifest, parseManifest } from '../../../../src/core/snapshot/format/manifest.js';
import { segmentObjectName } from '../../../../src/core/snapshot/format/names.js';
import { decodeSegmentValue, encodeSegmentValue } from '../../../../src/core/streams/format/segment-values.js';
import { asLsn } from '../../../../src/lib/base/ids.js';
import { rounds } from '../../../support/rounds.js';
import { seededRandom } from '../../state-store/support.js';
import { History } from '../history.js';

const count = rounds(20_000, 200_000);

function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

test('a segment takes less than 1 KiB, and nothing once it is retired', async () => {
  const history = await History.of(1, { localBytes: 1 });
  const { manifest } = await history.write(await history.repository.archive());
  const model = [...history.log.machine.segments.all()][0]!;
  const names = new ArchivedNames({ state: undefined as never }, new AbortController().signal, () => {});
  const register = (): void => {
    const segments = Array.from({ length: count }, (_, at) => {
      const [id, sha256] = [2 * at + 1, createHash('sha256').update(`${at}`).digest('hex')];
      const seqs = { fromSeq: at * 2 ** 20, toSeq: (at + 1) * 2 ** 20 };
      return decodeSegmentValue(encodeSegmentValue({ ...model, ...seqs, id, sha256, sealLsn: id + 1 }));
    });
    const [lsn, random] = [asLsn(2 * count), seededRandom(1)];
    const named = segments.map((one) => ({
      ...one,
      name: segmentObjectName(one, lsn, random),
      place: 'remote' as const,
    }));
    names.note('full', parseManifest('full', encodeManifest({ ...manifest, lsn, segments: named })));
  };

  const before = heapBytes();
  register();
  expect((heapBytes() - before) / count).toBeLessThan(1024);
  expect(names.known(1)?.place).toBe('remote');

  names.note('empty', { ...manifest, segments: [] });
  expect((heapBytes() - before) / count).toBeLessThan(200);
});
