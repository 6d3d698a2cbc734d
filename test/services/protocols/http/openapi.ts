/** Holds answers of the HTTP API against proto/openapi.yaml. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly responses: Readonly<
    Record<
      string,
      { readonly content?: Record<string, { schema: Record<string, unknown> }>; readonly headers?: object } | undefined
    >
  >;
}

export const openApi: unknown = parse(readFileSync(new URL('../../../../proto/openapi.yaml', import.meta.url), 'utf8'));

/** Resolves references, and closes the objects that do not say otherwise, so that a field that is not described fails. */
function resolved(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(resolved);
  if (typeof value !== 'object' || value === null) return value;
  if ('$ref' in value) {
    const steps = String(value.$ref).split('/').slice(1);
    return resolved(steps.reduce((inner, step) => (inner as Record<string, unknown>)[step], openApi));
  }
  const entries = Object.entries(value).map(([key, inner]): [string, unknown] => [key, resolved(inner)]);
  return { ...('properties' in value ? { additionalProperties: false } : {}), ...Object.fromEntries(entries) };
}

export const operations = Object.entries(
  (resolved(openApi) as { paths: Record<string, Record<string, Operation>> }).paths,
).flatMap(([path, item]) =>
  Object.entries(item)
    .filter(([method]) => method !== 'parameters')
    .map(([method, operation]) => ({ ...operation, method: method.toUpperCase(), path })),
);

/** `fetch` for answers in JSON or without a body. It fails on a status, a type or a field that is not described. */
export async function checkedFetch(url: string, init: RequestInit = {}): Promise<{ status: number; body: unknown }> {
  const response = await fetch(url, init);
  const { status, headers } = response;
  const text = await response.text();
  const operation = operations.find(
    ({ method, path }) =>
      method === (init.method ?? 'GET') &&
      new RegExp(`^${path.replaceAll(/{\w+}/g, '[^/]+')}$`).test(new URL(url).pathname),
  );
  const described = operation?.responses[status] ?? operation?.responses[`${String(status)[0]}XX`];
  expect(described, `${status} ${text}`).toBeDefined();
  for (const name of Object.keys(described?.headers ?? {})) expect(headers.has(name), name).toBe(true);
  if (described?.content === undefined) {
    expect(text).toBe('');
    return { status, body: undefined };
  }
  const schema = described.content[headers.get('content-type') ?? '']?.schema ?? false;
  const body: unknown = JSON.parse(text);
  expect(z.fromJSONSchema(schema).safeParse(body).error?.issues, text).toBeUndefined();
  return { status, body };
}
