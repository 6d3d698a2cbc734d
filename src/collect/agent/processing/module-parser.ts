/** A parser of the user's own: a function in a JavaScript module. It is trusted code, and runs on the agent's thread. */
import { realpath, stat } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { inspect, types } from 'node:util';
import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import { FieldError } from '../../../server/pipelines/field.js';

type Parse = (line: string) => unknown;

/**
 * @param json flattens the function's result, so that its fields match those of a JSON line
 * @throws FieldError
 */
export async function loadModuleParser(path: string, json: FieldParser): Promise<FieldParser> {
  const parse = await importFunction(path);
  return (bytes, start, end, fields) => {
    let encoded: Buffer;
    try {
      const result = parse(bytes.toString('utf8', start, end));
      if (types.isPromise(result)) {
        // An unhandled rejection would crash the process.
        result.catch(() => undefined);
        return 'the function returned a promise; it must return the fields themselves';
      }
      if (result === undefined || result === null) return 'the function returned no fields';
      const text = JSON.stringify(result, plainValue) as string | undefined;
      if (!text?.startsWith('{')) return `the function returned ${shown(result)}, which is not an object of fields`;
      encoded = Buffer.from(text);
    } catch (error) {
      return `the function failed: ${shown(error)}`;
    }
    return json(encoded, 0, encoded.length, fields);
  };
}

async function importFunction(path: string): Promise<Parse> {
  const refuse = (problem: string): Error => new FieldError(['parser', 'module'], `${path} ${problem}`);
  let exported: unknown;
  try {
    // On a reload, Node would otherwise return the cached module or syntax error.
    const real = await realpath(path);
    delete createRequire(import.meta.url).cache[real];
    exported = await import(`${pathToFileURL(real).href}?changed=${(await stat(real, { bigint: true })).mtimeNs}`);
  } catch (error) {
    throw refuse(`cannot be loaded: ${shown(error)}`);
  }
  // The exports of a CommonJS module appear as its default export.
  const outer = exported as { default?: { default?: unknown; parse?: unknown }; parse?: unknown };
  const parse = [outer.default, outer.parse, outer.default?.default, outer.default?.parse].find(
    (candidate) => typeof candidate === 'function',
  );
  if (parse === undefined) throw refuse('exports no function; write "export default (line) => ({ ... })"');
  if (types.isAsyncFunction(parse)) throw refuse('exports an async function; it must return the fields themselves');
  return parse as Parse;
}

function plainValue(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : types.isMap(value) ? Object.fromEntries(value) : value;
}

function shown(value: unknown): string {
  if (types.isNativeError(value)) return `${value.name}: ${value.message}`;
  return inspect(value, {
    depth: 0,
    maxArrayLength: 3,
    maxStringLength: 60,
    breakLength: Infinity,
    customInspect: false,
  });
}
