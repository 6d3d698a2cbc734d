// `npm run check`: every static check, two at a time, all of them even when one fails. Prints the output of those that
// failed and one line each. Names as arguments run only those: `npm run check -- lint types`.
import { spawn } from 'node:child_process';
import path from 'node:path';
import { shortRunFlags } from './short-run-flags.js';

const root = path.dirname(import.meta.dirname);
const concurrencyMax = 2;

/** These tools make much garbage, and a large young generation leaves less of it to copy. */
const flags = [...shortRunFlags, '--min-semi-space-size=64', '--max-semi-space-size=64', '--single-threaded-gc'];
const tool = (script) => `node ${flags.join(' ')} node_modules/${script}`;

/** Prettier skips the files whose content it has passed before. */
const formatCache = '--cache --cache-strategy content --cache-location node_modules/.cache/format-check';

/** The slowest check comes first. */
const checks = new Map([
  ['format', `${tool('prettier/bin/prettier.cjs')} --check ${formatCache} --log-level warn .`],
  ['lint', 'npm run --silent lint'],
  ['types', 'npm run --silent types'],
  ['dead-code', `${tool('knip/bin/knip.js')} --config .config/knip.json --no-progress`],
  [
    'layers',
    `${tool('dependency-cruiser/bin/dependency-cruise.mjs')} --config .config/dependency-cruiser.cjs --output-type err-long .`,
  ],
]);

function runCheck(name, command) {
  const startedMs = performance.now();
  return new Promise((resolve) => {
    const output = [];
    const child = spawn(command, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'], shell: true });
    child.stdout.on('data', (chunk) => output.push(chunk));
    child.stderr.on('data', (chunk) => output.push(chunk));
    child.on('error', (error) => output.push(Buffer.from(`${error.message}\n`)));
    child.on('close', (code) => {
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
      const text = Buffer.concat(output).toString().trimEnd();
      const passed = code === 0;
      if (!passed && text) console.log(`\n--- ${name} (${command}) ---\n${text}\n`);
      console.log(`${passed ? 'ok    ' : 'FAILED'} ${name} (${seconds} s)`);
      resolve({ name, passed });
    });
  });
}

const chosen = process.argv.slice(2);
const unknown = chosen.filter((name) => !checks.has(name));
if (unknown.length > 0) {
  console.error(`No such check: ${unknown.join(', ')}. There are: ${[...checks.keys()].join(', ')}.`);
  process.exit(2);
}

const queue = [...checks].filter(([name]) => chosen.length === 0 || chosen.includes(name));
const results = [];
const worker = async () => {
  for (let next = queue.shift(); next; next = queue.shift()) results.push(await runCheck(...next));
};
await Promise.all(Array.from({ length: concurrencyMax }, worker));

const failed = results.filter((result) => !result.passed).map((result) => result.name);
console.log(failed.length === 0 ? `All ${results.length} checks passed.` : `Failed: ${failed.join(', ')}.`);
process.exitCode = failed.length === 0 ? 0 : 1;
