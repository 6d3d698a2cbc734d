/** Restores and offline commands import this file to work on a data directory, and on the formation of a cluster. */
export {
  lockForRestore,
  readIdentity,
  restoredFile,
  survivorsScratch,
  writeIdentity,
  type DataDirectoryOptions,
} from './common/data-directory.js';
export { readFormationRecord, writeFormationRecord, type FormationRecord } from './common/formation-record.js';
export { confStateOf } from './common/own-replicas.js';
export { initialCommand } from './formation/cluster-start.js';
export { FormationOperator } from './formation/formation-operator.js';
export { choiceProblem, majorityOf, misnumberedNodes, type FormationResponse } from './formation/formation-verdict.js';
