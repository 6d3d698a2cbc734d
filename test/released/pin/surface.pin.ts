/** Records the facts that surface.test.ts holds later builds to. */
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { declaredFacts, missingFacts } from '../surface/facts.js';
import { securedFacts } from '../surface/secured.js';
import { serviceFacts } from '../surface/services.js';
import { sessionFacts } from '../surface/session.js';
import { outputFile, release } from './release.js';

function write(name: string, facts: readonly string[]): void {
  writeFileSync(outputFile(name), `${[...new Set(facts)].toSorted().join('\n')}\n`);
}

test('what the release declares', async () => {
  const facts = await declaredFacts(release);
  expect(facts.filter((fact) => fact.startsWith('agent refuses'))).toEqual([]);
  write('surface-declared.txt', facts);
});

test.each([
  ['session', sessionFacts],
  ['services', serviceFacts],
  ['secured', securedFacts],
])('what the release shows when it runs: %s', async (list, factsOf) => {
  const runs: string[][] = [];
  for (let run = 0; run < 3; run++) runs.push(await factsOf(release, release));
  write(`surface-${list}.txt`, runs.flat());
  for (const run of runs) expect(missingFacts(runs.flat(), run), 'facts that depend on timing').toEqual([]);
});
