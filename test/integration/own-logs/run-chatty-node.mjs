// A node that logs far more than a real one: run-chatty-node.mjs LINES_PER_SECOND LINE_BYTES --config FILE
import { readFileSync } from 'node:fs';
import { setInterval } from 'node:timers';
import { loadConfiguration, runNode } from '../../../dist/node/index.js';
import { OwnLog } from '../../../dist/lib/own-logs/own-log.js';

const [linesPerSecond, lineBytes, , path] = process.argv.slice(2);
const { configuration } = loadConfiguration({ file: { path, text: readFileSync(path, 'utf8') } });
const log = new OwnLog(configuration.log, `node-${configuration.nodeId}`);
const text = 'x'.repeat(Number(lineBytes));
let n = 0;
const chatter = () => {
  for (let line = 0; line < Number(linesPerSecond) / 100; line += 1) log.logger.info('chatter', { n: n++, text });
};
process.exit(await runNode(configuration, { log, onStarted: () => setInterval(chatter, 10) }));
