// `npx tsx scripts/record-durations.ts`: renews test/durations.json from the latest runs of `npm test` and `npm run test:all`.
import { latestRunsFile, readDurations, recordFile, writeDurations } from '../test/support/durations.js';
import { testFiles } from '../test/suites.js';

const latest = readDurations(latestRunsFile);
if (Object.keys(latest).length === 0) {
  console.error(`${latestRunsFile} has no durations. Run .ci/run first.`);
  process.exit(1);
}

// A file that has failed or was skipped keeps its entry, and one that is gone loses it.
const names = new Set(testFiles.map(({ name }) => name));
const renewed = Object.entries({ ...readDurations(recordFile), ...latest }).filter(([name]) => names.has(name));
writeDurations(recordFile, Object.fromEntries(renewed));
console.log(`${recordFile} has ${renewed.length} files.`);
