/** The code shared by the query pool's tasks that render responses of QueryService. */
import type { Task } from '../../../../lib/platform/worker-pool.js';
import type { Attribute } from '../../../../lib/proto/generated/logboom/v1/streams.js';

const encoder = new TextEncoder();

/**
 * Makes a task whose output is transferred to the main thread without a copy. If `render` returns bytes, they must have
 * a buffer of their own.
 */
export function renderingTask<Name extends string, Job>(
  name: Name,
  render: (job: Job) => string | Uint8Array<ArrayBuffer>,
): Task<Job, Uint8Array<ArrayBuffer>> & { readonly name: Name } {
  return {
    name,
    run(job) {
      const rendered = render(job);
      return typeof rendered === 'string' ? encoder.encode(rendered) : rendered;
    },
    moved: ({ buffer }) => [buffer],
  };
}

export function objectOf(attributes: readonly Attribute[]): Record<string, string> {
  return Object.fromEntries(attributes.map(({ key, value }) => [key, value]));
}

/** Returns undefined instead of an empty object, so that JSON omits the field. */
export function objectIfAny(attributes: readonly Attribute[]): Record<string, string> | undefined {
  return attributes.length === 0 ? undefined : objectOf(attributes);
}

/** Returns a JSON array without its brackets. */
export function itemsJson(items: readonly unknown[]): string {
  return JSON.stringify(items).slice(1, -1);
}
