/**
 * The chart in a real Kubernetes cluster of one node: `npm run soak kubernetes`. Needs root.
 *
 *   node --import tsx test/kubernetes/main.ts [--images FILE] [STEP...]
 *
 *   --images   an archive of the images, which is built if it does not exist, and is kept
 *   STEP       after the install, only the steps whose names contain one of these words
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { step } from '../containers/commands.js';
import { buildImages } from './real-cluster/images.js';
import { runIsolated } from './real-cluster/isolation.js';

const { values, positionals } = parseArgs({ options: { images: { type: 'string' } }, allowPositionals: true });
if (process.getuid?.() !== 0) throw new Error('only root can run a kubelet');

const directory = mkdtempSync(path.join(tmpdir(), 'logboom-kubernetes-'));
try {
  const images = path.resolve(values.images ?? path.join(directory, 'images.tar'));
  if (!existsSync(images)) await step('the image is built', () => buildImages(directory, images));
  const inside = [process.execPath, '--import', 'tsx', path.join(import.meta.dirname, 'real-cluster/inside.ts')];
  process.exitCode = await runIsolated([...inside, directory, images, ...positionals]);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
