/** Where scripts/ci-services.mjs has put Helm and the programs of Kubernetes. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';

export const root = path.resolve(import.meta.dirname, '../../..');
export const chartDirectory = path.join(root, 'deploy/helm/logboom');

type Service = 'helm' | 'apiserver' | 'kubenode' | 's3';

const found = new Map<Service, string[]>();

function programsOf(service: Service): string[] {
  const script = path.join(root, 'scripts/ci-services.mjs');
  const programs =
    found.get(service) ??
    execFileSync(process.execPath, [script, '--where', service], { encoding: 'utf8' }).split('\n').filter(Boolean);
  found.set(service, programs);
  return programs;
}

/** Whether tests that need the service are to run: it is installed, or `LOGBOOM_CI_SERVICE=required` makes its absence a failure. */
export const shouldRunWith = (service: Service): boolean =>
  programsOf(service).length > 0 || process.env[`LOGBOOM_CI_${service.toUpperCase()}`] === 'required';

/** @throws Error when it is not installed */
export function programOf(service: Service, name: string): string {
  const program = programsOf(service).find((file) => path.basename(file) === name);
  if (program === undefined) throw new Error(`there is no ${name}: run node scripts/ci-services.mjs ${service}`);
  return program;
}
