/** Takes the options of everything.test.ts as flags. The helpers that start its processes need vitest around them. */
import { parseArgs } from 'node:util';
import { startVitest } from 'vitest/node';
import { optionVariables, planOf } from './plan.js';

const usage = `npm run everything -- [--minutes 30] [--rate 200] [--seed 1] [--stretch 1]

--rate is the fleet's lines a second; the agents add a fifth. The seed says what is sent, and who is killed when.
--stretch 2 does the same work in twice the time, for a machine that cannot keep up.
A run of under twenty minutes prints its levels, and does not judge them.`;

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { minutes: text, rate: text, seed: text, stretch: text, help: { type: 'boolean' } },
});

if (values.help) console.log(usage);
else {
  for (const name of ['minutes', 'rate', 'seed', 'stretch'] as const)
    if (values[name] !== undefined) process.env[optionVariables[name]] = values[name];
  planOf(process.env);
  process.env['LOGBOOM_TEST_SOAK'] = '1';
  await startVitest('test', [], { run: true, project: ['everything'], reporters: ['verbose'] });
}
