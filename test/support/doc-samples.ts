import { readFileSync } from 'node:fs';
import path from 'node:path';

/** The first block of code on a page of docs/ that has this text. */
export function sampleIn(page: string, text: string): string {
  const markdown = readFileSync(path.join(import.meta.dirname, '../../docs', page), 'utf8');
  const sample = [...markdown.matchAll(/^```\w*\n(.*?)^```$/gms)].find(([, code]) => code!.includes(text))?.[1];
  if (sample === undefined) throw new Error(`${page} has no sample with ${text}`);
  return sample;
}
