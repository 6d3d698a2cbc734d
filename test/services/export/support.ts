/** A real node with a directory for exports, and a look at what is in it. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { ProtobufWriter } from '../../../src/lib/base/protobuf.js';
import type { ExportDefinition } from '../../../src/lib/proto/generated/logboom/v1/exports.js';
import type { Call } from '../groups/support.js';

export const reasonOf = (outcome: Promise<unknown>): Promise<string> =>
  outcome.then(
    () => 'OK',
    (error: { reason: string }) => error.reason,
  );

/** Plain JSON, which is written only when a test asks for it. */
export const definitionIn = (root: string, more: Partial<ExportDefinition> = {}): Partial<ExportDefinition> => ({
  name: 'e',
  topic: 't',
  location: path.join(root, more.name ?? 'e'),
  format: 'json',
  compression: 'none',
  partitionBy: 'day',
  fileAgeMs: 3_600_000,
  ...more,
});

/** One batch for each record. Answers their lines, which have 100 bytes. */
export async function appendLines(call: Call, stream: string, tag: string, count: number): Promise<string[]> {
  const lines = Array.from({ length: count }, (_, index) => `${tag} ${stream} ${index} `.padEnd(100, 'x'));
  for (const line of lines) {
    const records = new ProtobufWriter().message(1, new ProtobufWriter().string(1, line)).finish();
    await call('Append', { stream, batch: { records } });
  }
  return lines;
}

/** The names of the data objects. */
export const objectsIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.jsonl'))
    .sort();

/** Of all objects, sorted. */
export const linesIn = (directory: string): string[] =>
  objectsIn(directory)
    .flatMap((name) => readFileSync(path.join(directory, name), 'utf8').trimEnd().split('\n'))
    .map((row) => (JSON.parse(row) as { line: string }).line)
    .sort();
