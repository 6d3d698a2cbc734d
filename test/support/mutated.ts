import { pathToFileURL } from 'node:url';
import { bundle, bundlePatched } from '../../cluster-sim/cli/bundle.js';
import type { runPlan, runSeed } from '../../cluster-sim/cli/run-seed.js';
import type { Patch } from '../../cluster-sim/mutants/patches.js';
import type { SourceMutant } from '../../cluster-sim/mutants/source-mutants.js';

/**
 * A second copy of a module and of all that it imports from the project, with a mutant's patches.
 *
 * @param entry relative to the project's root
 */
export async function importMutated<Module>(entry: string, mutant: SourceMutant): Promise<Module> {
  return (await import(pathToFileURL(await bundle(entry, mutant)).href)) as Module;
}

/** Like `importMutated`, for a bug that only a test knows. */
export async function importPatched<Module>(entry: string, patch: Patch): Promise<Module> {
  return (await import(pathToFileURL(await bundlePatched(entry, 'patched', [patch])).href)) as Module;
}

export async function mutatedRunPlan(mutant: SourceMutant): Promise<typeof runPlan> {
  return (await importMutated<{ runPlan: typeof runPlan }>('cluster-sim/cli/run-seed.ts', mutant)).runPlan;
}

/** Without a mutant, as `npm run sim` has it. A bundle runs much faster than the modules that Vitest has compiled. */
export async function bundledSimulator(): Promise<{ runPlan: typeof runPlan; runSeed: typeof runSeed }> {
  return import(pathToFileURL(await bundle('cluster-sim/cli/run-seed.ts')).href) as ReturnType<typeof bundledSimulator>;
}
