/** Global setup: the tests run dist/, which must therefore match src/. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';

export default function buildFirst(): void {
  execFileSync(process.execPath, [path.join(import.meta.dirname, '../../scripts/build.mjs')], { stdio: 'inherit' });
}
