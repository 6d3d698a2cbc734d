/** An export to Parquet files in S3, which must have each record once, also those that retention has taken long since. */
import { exportedNames, exportedRows } from '../../integration/exports/exported-files.js';
import type { AuditedTopic } from '../audited-topic.js';
import type { Run, Workload } from '../run.js';
import { deadlineMs, type Site } from '../site.js';

const name = 'lake';

export async function lakeExport(run: Run, { owner, lake }: Site, topic: AuditedTopic): Promise<Workload> {
  await run.persist('exports', async () => {
    // An election may leave open whether it was created, or only its marker written.
    if ((await owner.exports.list()).length > 0) return;
    await owner.exports.create(name, {
      topic: topic.name,
      location: lake.url,
      ...lake.format,
      fileAgeMs: 10_000 * run.plan.stretch,
      adopt: true,
    });
  });
  return {
    name: 'export',
    work: () =>
      run.repeat('looks at the export', 10_000, async () => {
        const { lostRecords } = await owner.exports.describe(name);
        if (lostRecords > 0) run.found('the export reports a loss', `${lostRecords} records`);
        return true;
      }),
    async check() {
      await run.persist('exports', () => owner.exports.flush(name, { deadlineMs }));
      const reading = topic.ledger.reading(
        'the export',
        topic.ledger.retained.map((range) => ({ ...range, from: 0 })),
      );
      const files = exportedNames(lake.directory);
      let rows = 0;
      for (const file of files) {
        for (const { shard, seq, line } of await exportedRows(lake.directory, file)) {
          reading.take({ shard, seq: Number(seq), text: line });
          rows += 1;
        }
      }
      reading.end();
      return `${rows} rows in ${files.length} files`;
    },
  };
}
