import { pathToFileURL } from 'node:url';
import { bundle } from '../../cluster-sim/cli/bundle.js';
import type { runPlan } from '../../cluster-sim/cli/run-seed.js';
import type { SourceMutant } from '../../cluster-sim/mutants/source-mutants.js';

/**
 * A second copy of a module and of all that it imports from the project, with a mutant's patches.
 *
 * @param entry relative to the project's root
 */
export async function importMutated<Module>(entry: string, mutant: SourceMutant): Promise<Module> {
  return (await import(pathToFileURL(await bundle(entry, mutant)).href)) as Module;
}

export async function mutatedRunPlan(mutant: SourceMutant): Promise<typeof runPlan> {
  return (await importMutated<{ runPlan: typeof runPlan }>('cluster-sim/cli/run-seed.ts', mutant)).runPlan;
}
