/** The findings of `logboom status` about exports. docs/reference/api.md describes the codes. */
import { finding, type Finding, type NamingFinding } from '../../../server/api/index.js';
import { plural } from '../../../lib/base/format.js';
import type { DescribedExport } from './shard-poller.js';

/** An export lags once it is this far past the age at which a file is due. */
const lagToleranceMs = 5 * 60_000;
const gapShownMs = 24 * 3_600_000;

const unnamed = {
  what: 'this is about an export whose topic the token may not read',
  action: 'Run `logboom status` with a token that may.',
  details: {},
};

export function exportFindings({ export: summary, shards }: DescribedExport, nowMs: number): Finding[] {
  const { name = '', topic = '', fileAgeMs = 0 } = summary.definition ?? {};
  const { state, error, lagRecords, lagMs = 0, lostRecords, undoneRecords } = summary;
  const lag = lagRecords === undefined ? {} : { lag_records: String(lagRecords), lag_ms: String(lagMs) };
  const waiting = lagRecords === undefined ? '' : `, with ${plural(lagRecords, 'record')} waiting`;
  const found: NamingFinding[] = [];
  const add = (code: Finding['code'], severity: Finding['severity'], what: string, action: string): void => {
    const details = { export: name, topic, lost_records: String(lostRecords), ...lag };
    const whole = finding({ code, severity, what: `export ${name} ${what}`, action, details });
    found.push({ ...whole, naming: { watched: [{ topics: [topic] }], unnamed } });
  };
  if (state === 'paused') {
    add('EXPORT_PAUSED', 'note', `is paused${waiting}`, `\`logboom export resume ${name}\` continues it.`);
  } else if (state === 'failing') {
    const action = 'Fix the cause. The export is retried automatically, and retention waits up to its hold.';
    add('EXPORT_FAILING', 'degraded', `fails${waiting}: ${error}`, action);
  } else if (lagMs > fileAgeMs + lagToleranceMs) {
    const action = 'If the lag grows, check the speed of the store, or raise export.concurrentFiles.';
    add('EXPORT_LAGGING', 'degraded', `is ${plural(Math.floor(lagMs / 60_000), 'minute')} behind${waiting}`, action);
  }
  const gaps = shards.flatMap((shard) => shard.gaps).filter(({ timeUnixMs }) => nowMs - timeUnixMs < gapShownMs);
  const showGaps = `\`logboom export describe ${name}\` shows the gaps.`;
  if (gaps.some(({ endSeq }) => endSeq !== undefined)) {
    const what = `lacks ${plural(lostRecords, 'record')}, deleted before they were exported`;
    add('EXPORT_GAP', 'degraded', what, showGaps);
  } else if (gaps.length > 0) {
    add('EXPORT_GAP', 'note', `may lack the last records of topic ${topic}, which was deleted`, showGaps);
  }
  if (shards.some(({ undone }) => undone.some(({ timeUnixMs }) => nowMs - timeUnixMs < gapShownMs))) {
    const what = `has ${plural(undoneRecords, 'record')} that a restore undid; those that were sent again are in its files twice`;
    add('EXPORT_ROLLED_BACK', 'note', what, `\`logboom export describe ${name}\` names the files and rows.`);
  }
  return found;
}
