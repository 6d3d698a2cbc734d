import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { expect, test } from 'vitest';
import { isSoak } from '../../support/rounds.js';

const script = path.resolve(import.meta.dirname, '../../../scripts/ci-services.mjs');

/**
 * The path of a program that scripts/ci-services.mjs installs; empty when it is missing. Where it is required, as in CI, a
 * missing one adds a failing test to the file.
 */
export function installedProgram(service: string): string {
  const program = spawnSync(process.execPath, [script, '--where', service], { encoding: 'utf8' }).stdout.trim();
  if (program !== '') return program;
  console.warn(`${service}: NOT TESTED: it is not installed (node scripts/ci-services.mjs ${service} installs it).`);
  test.runIf(process.env[`LOGBOOM_CI_${service.toUpperCase()}`] === 'required')(`${service} is installed`, () => {
    expect.unreachable('node scripts/ci-services.mjs did not install it, or was not run');
  });
  return '';
}

/** Returns the path of a program that only the soak installs. Outside the soak it is empty, so the program's tests are skipped. */
export const soakProgram = (service: string): string => (isSoak ? installedProgram(service) : '');
