/** What the tasks that render answers of QueryService share. They run in the query pool. */
import type { Task } from '../../../../lib/platform/worker-pool.js';
import type { Attribute } from '../../../../lib/proto/generated/logboom/v1/streams.js';

const encoder = new TextEncoder();

/** A task whose text, or bytes with a buffer of their own, go to the main thread without a copy. */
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

/** Undefined, which JSON leaves out, in place of an empty object. */
export function objectIfAny(attributes: readonly Attribute[]): Record<string, string> | undefined {
  return attributes.length === 0 ? undefined : objectOf(attributes);
}

/** The items of a JSON array, with commas between. */
export function itemsJson(items: readonly unknown[]): string {
  return JSON.stringify(items).slice(1, -1);
}
