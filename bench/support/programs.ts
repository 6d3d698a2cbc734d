/** Finds the third-party programs that benchmarks need. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';

const services = path.resolve(import.meta.dirname, '../../scripts/ci-services.mjs');

/** Returns the program's path, or exits and says how to install it. A benchmark asks before it starts anything. */
export function requireProgram(service: 'victoria-logs' | 'otelcol' | 'ripgrep' | 's3'): string {
  const program = execFileSync(process.execPath, [services, '--where', service], { encoding: 'utf8' }).trim();
  if (program !== '') return program;
  const ofPeer =
    service === 'ripgrep' || service === 's3' ? '' : ', which needs Go, or measure Logboom alone with --no-peer';
  console.error(`${service} is missing: run \`node scripts/ci-services.mjs ${service}\`${ofPeer}`);
  process.exit(2);
}
