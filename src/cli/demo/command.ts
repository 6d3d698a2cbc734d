import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import {
  durationArgument,
  makeContext,
  positiveArgument,
  withClient,
  withCommonOptions,
} from '../common/context.js';
import type { CommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { runDemo, type DemoOptions } from './run-demo.js';

const rateMax = 10_000;

const examples = `
Writes the logs of a made-up web shop to a running node: an access log to the
topic demo_web, four services to demo_shop, and a database to demo_db. Every 25
minutes the shop's payments fail for a while. The topics keep a day of records;
\`logboom topic delete NAME\` removes one.

Examples:
  logboom demo
  logboom demo --history 6h --rate 20
  logboom demo --no-follow
`;

function rateArgument(text: string): number {
  const rate = positiveArgument(text);
  if (rate > rateMax) throw new InvalidArgumentError(`it must be at most ${rateMax}`);
  return rate;
}

function historyArgument(text: string): number {
  const historyMs = durationArgument(text);
  if (historyMs > 7 * 24 * 3_600_000) throw new InvalidArgumentError('it must be at most 7d');
  return historyMs;
}

export function addDemoCommand(program: Command, io: CommandIo): void {
  const history = new Option('--history <duration>', 'time span of past logs to generate first');
  const command = program
    .command('demo')
    .description('fill a node with made-up logs, and keep them coming')
    .addOption(history.argParser(historyArgument).default(3_600_000, '1h'))
    .option('--rate <n>', 'simulated requests per second; each logs about three lines', rateArgument, 5)
    .option('--no-follow', 'exit after generating the past logs')
    .addHelpText('after', examples)
    .action((options: CommonOptions & DemoOptions) =>
      withClient(options, (client) => runDemo(client, makeContext(io, options.output), options)),
    );
  withCommonOptions(command, io, ['text', 'json']);
}
