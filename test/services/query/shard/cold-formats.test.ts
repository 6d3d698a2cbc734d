/** A search of the repository reads other parts than one of the disk, and gets the same answer for each derived version. */
import { expect, test } from 'vitest';
import { derivedVersion } from '../../../../src/services/query/segment/directory.js';
import { ColdBench } from '../../../core/partition/segments/cold-bench.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { writeLines, type Line } from '../segment/support.js';
import { answerOf, count, endMs, lines, MonthInRepository } from './month-in-repository.js';

const random = new SeededRandom(1);
const ids = Array.from({ length: 6000 }, () => random.bytes(16).toString('hex'));

/** A few records have their `pod` elsewhere than in a label, or a `status` that is no plain number. */
function lineAt(id: string, at: number): Line {
  const fields = { level: at % 7 === 0 ? 'warn' : 'info', status: at % 11 === 0 ? 503 : 200, id, order: 700_000 + at };
  const line = { timeNanos: BigInt(endMs - 1000 * at - 1) * 10n ** 6n, labels: { app: `app-${at % 6}` } };
  const pod = { ...line.labels, pod: `pod-${at % 12}` };
  if (at === 100) return { ...line, value: 'started', attributes: { pod: 'attached' } };
  if (at === 201) return { ...line, value: JSON.stringify({ pod: 'written' }) };
  if (at === 302) return { ...line, labels: pod, value: 'msg=moved pod=shadowed status=504' };
  if (at === 403) return { ...line, labels: pod, value: JSON.stringify({ pod: ['listed'], status: [200, 507] }) };
  return { ...line, labels: pod, value: JSON.stringify(fields) };
}

const found = [
  ...['pod:pod-3', 'pod:attached', 'pod:written', 'pod:shadowed', 'pod:listed', '{pod="pod-3"}', '{} | pod="attached"'],
  ...['status>=504', 'status:503', 'started', 'app:app-2 level:warn', '"704321"', 'pod:pod-3 OR started'],
  ...[ids[1234]!, `id:${ids[4321]}`, ids[2345]!.slice(3, 20)],
];
const absent = ['pod:gone', '{pod="gone"}', 'status>600', 'OOMKilled', random.bytes(16).toString('hex')];

test.each(Array.from({ length: derivedVersion }, (_, at) => at + 1))('derived version %d', async (version) => {
  const options = { topic: 'logs', blockBytes: 2 ** 14, derivedVersion: version };
  const { segment } = writeLines(await temporaryDirectory(), ids.map(lineAt), options);
  const bench = await ColdBench.open({});
  const repository = new MonthInRepository({ segments: [{ ...segment, isSealed: true }] }, bench);
  for (const typed of [...found, ...absent]) {
    for (const search of [lines(typed), count(typed, 'app, detected_level')]) {
      bench.cache.dropWhere(() => true);
      const fromDisk = answerOf(await repository.search(search, 'disk'));
      expect(fromDisk.seqs.length + fromDisk.series.length > 0, typed).toBe(found.includes(typed));
      expect(answerOf(await repository.search(search, 'repository')), typed).toEqual(fromDisk);
    }
  }
});
