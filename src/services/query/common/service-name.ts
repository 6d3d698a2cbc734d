/** Derives `service_name`, which Loki adds to every stream that has none. */
import type { Labels } from './records.js';

export const serviceLabel = 'service_name';

/** The first of these labels that a source has names its service. */
export const serviceSources: readonly string[] = [
  'service',
  'app',
  'application',
  'app_name',
  'name',
  'app_kubernetes_io_name',
  'container',
  'container_name',
  'k8s_container_name',
  'component',
  'workload',
  'job',
  'k8s_job_name',
];

export function serviceOf(labels: Labels): string {
  for (const name of serviceSources) {
    const value = labels.get(name);
    if (value !== undefined) return value;
  }
  return 'unknown_service';
}
