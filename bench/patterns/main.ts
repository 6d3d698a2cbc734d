/** Accuracy and speed of the pattern miner, on labelled logs that the user has. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Option } from 'commander';
import { shapeOf } from '../../src/lib/patterns/mask.js';
import { Miner } from '../../src/lib/patterns/miner.js';
import { benchCommand, decimalArgument, type CommonFlags } from '../support/flags.js';
import { groupingAccuracy } from './accuracy.js';
import { measureRequests } from './requests.js';

const layout = `
The directory has logs, NAME_2k.log or NAME.log, and for each groups/NAME.txt with the
label of each line's true group. Whole lines are mined, with their headers.

Such logs are in Loghub, https://github.com/logpai/loghub, which has its own licence;
the labels are its column EventId. See Jieming Zhu, Shilin He, Pinjia He, Jinyang Liu
and Michael R. Lyu, "Loghub: A Large Collection of System Log Datasets for AI-driven
Log Analytics", ISSRE 2023.`;

/** For the speed, a log is repeated up to this. */
const timedLines = 200_000;

const linesOf = (path: string): string[] =>
  readFileSync(path, 'latin1')
    .replace(/\r?\n$/, '')
    .split(/\r?\n/);

function measure(directory: string, name: string): { accuracy: number; row: object } {
  const path = [`${name}_2k.log`, `${name}.log`].map((file) => join(directory, file)).find(existsSync);
  if (path === undefined) throw new Error(`${directory} has no log for groups/${name}.txt`);
  const lines = linesOf(path).map((line) => Buffer.from(line, 'latin1'));
  const labels = linesOf(join(directory, 'groups', `${name}.txt`));
  if (labels.length !== lines.length) throw new Error(`${name} has ${lines.length} lines and ${labels.length} labels`);

  const rounds = Math.ceil(timedLines / lines.length);
  const before = process.cpuUsage();
  const miner = new Miner();
  const shapes = lines.map((line) => miner.addShape(shapeOf(line, 0, line.length)));
  for (let round = 1; round < rounds; round += 1)
    for (const line of lines) miner.addShape(shapeOf(line, 0, line.length));
  const { patterns, patternOfShape } = miner.finish();
  const { user, system } = process.cpuUsage(before);

  const accuracy = groupingAccuracy(
    labels,
    shapes.map((shape) => patternOfShape[shape]),
  );
  const row = {
    log: name,
    accuracy: Number(accuracy.toFixed(3)),
    patterns: patterns.length,
    'true groups': new Set(labels).size,
    'lines a CPU second': Math.round((rounds * lines.length * 1e6) / (user + system)),
  };
  return { accuracy, row };
}

const requestsOption = new Option(
  '--requests [rate]',
  "instead, ask a node that holds an hour of the demo's shop, at so many requests a second",
);
const command = benchCommand('patterns')
  .argument('[logs]', 'a directory of labelled logs')
  .argument('[names...]', 'only these logs')
  .addOption(requestsOption.preset('20').argParser(decimalArgument))
  .addHelpText('after', layout);
const flags = command.parse().opts<CommonFlags & { requests?: number }>();
const [directory, ...chosen] = command.args;
if (flags.requests !== undefined) console.table(await measureRequests(flags.requests, flags.directory));
else if (directory === undefined || !existsSync(join(directory, 'groups'))) {
  command.error('error: name a directory of labelled logs, or give --requests');
} else {
  const all = readdirSync(join(directory, 'groups')).map((file) => file.replace(/\.txt$/, ''));
  const results = (chosen.length > 0 ? chosen : all).map((name) => measure(directory, name));
  console.table(results.map(({ row }) => row));
  const mean = results.reduce((sum, { accuracy }) => sum + accuracy, 0) / results.length;
  console.log(`mean grouping accuracy: ${mean.toFixed(3)}`);
}
