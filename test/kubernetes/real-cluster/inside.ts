/** What main.ts runs in the namespaces: `inside.ts DIRECTORY IMAGES [STEP...]`. */
import { step, stepsDone } from '../../containers/commands.js';
import type { ControlPlane } from '../support/control-plane.js';
import { furnishNamespaces } from './isolation.js';
import { startCluster } from './node.js';
import { tryOutChart } from './steps.js';

const [directory = '', images = '', ...chosen] = process.argv.slice(2);
try {
  await furnishNamespaces(directory);
  let plane: ControlPlane | undefined;
  await step('a cluster of one node runs', async () => void (plane = await startCluster(directory, images)));
  if (plane !== undefined) await tryOutChart(plane, chosen);
  console.log(`kubernetes: all ${stepsDone} steps passed`);
} catch (error) {
  console.log(error);
  process.exitCode = 1;
}
// The cluster's programs end with the namespaces.
process.exit();
