/** The surface of every release is part of today's. A line in a failure here is something that a user's program may rely on. */
import { expect, test } from 'vitest';
import { today } from './support/build.js';
import { hasServices, hasSignIn, pinnedFacts, releases } from './support/releases.js';
import { declaredFacts, missingFacts } from './surface/facts.js';
import { securedFacts } from './surface/secured.js';
import { serviceFacts } from './surface/services.js';
import { sessionFacts } from './surface/session.js';

test('APIs, client, commands, settings, metrics, chart and custom resource have all that was released', async () => {
  const present = await declaredFacts(today);
  for (const release of releases)
    expect(missingFacts(pinnedFacts(release, 'declared'), present), release.version).toEqual([]);
});

test('the JSON of commands, HTTP answers and labels of metrics have all that was released', async () => {
  const present = await sessionFacts(today, today);
  expect(present).toContain('series logboom_partition_lsn');
  for (const release of releases)
    expect(missingFacts(pinnedFacts(release, 'session'), present), release.version).toEqual([]);
});

test('the commands of the services and the routes of every HTTP listener have all that was released', async () => {
  const present = await serviceFacts(today, today);
  for (const release of releases.filter(hasServices))
    expect(missingFacts(pinnedFacts(release, 'services'), present), release.version).toEqual([]);
});

test('sign-in, the commands of a secured node and the tools for assistants have all that was released', async () => {
  const present = await securedFacts(today, today);
  for (const release of releases.filter(hasSignIn))
    expect(missingFacts(pinnedFacts(release, 'secured'), present), release.version).toEqual([]);
});

test('a surface may grow and ask for less, and nothing else', () => {
  const released = ['cli a', 'client f needs [0 1]', 'series m', 'series m label'];
  expect(missingFacts(released, [...released, 'cli b'])).toEqual([]);
  expect(missingFacts(released, ['cli a', 'client f needs [0]'])).toEqual([]);
  expect(missingFacts(released, ['cli b', 'client f needs [0 1 2]', 'series m', 'series m other'])).toEqual([
    'cli a',
    'client f needs [0 1]',
    'series m label',
  ]);
  expect(missingFacts(released, ['cli a'])).toEqual(['client f needs [0 1]']);
});
