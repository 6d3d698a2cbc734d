import { simulationMutants } from './adapter-mutants.js';
import { sourceMutants } from './source-mutants.js';

/** What each mutant of either kind does, by name. */
export const mutantDescriptions: Readonly<Record<string, string>> = {
  ...Object.fromEntries(Object.entries(sourceMutants).map(([name, { description }]) => [name, description])),
  ...simulationMutants,
};
