// `npm run sim -- ARGUMENTS`: bundles the simulator and runs it (docs/internals/simulator.md).
import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';
import { tsImport } from 'tsx/esm/api';

const { bundleSimulator } = await tsImport('../cluster-sim/cli/bundle.ts', import.meta.url);

/**
 * Most of what a simulation allocates is garbage within an event or two: a large nursery leaves less to copy. And nearly all
 * code runs thousands of times: what the compiler is to know about it is noted from the first call on.
 */
const nodeOptions = [
  '--no-lazy-feedback-allocation',
  '--enable-source-maps',
  '--max-semi-space-size=64',
  '--min-semi-space-size=64',
  '--single-threaded-gc',
];

// The simulator checks its own arguments; only the mutant matters here, because it may need a patched bundle.
const { mutant } = parseArgs({ options: { mutant: { type: 'string' } }, strict: false }).values;
const bundle = await bundleSimulator(mutant).catch((error) => {
  console.error(error.message);
  process.exit(127);
});

const child = spawn(process.execPath, [...nodeOptions, bundle, ...process.argv.slice(2)], { stdio: 'inherit' });
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal));
child.on('exit', (code) => {
  // Killed, as for want of memory: that is a failure of the simulator, and 128 and more say something of the cluster.
  process.exitCode = code ?? 127;
});
