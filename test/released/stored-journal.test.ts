/** Today's agent goes on from the positions that a release's agent had in a journal. pin/journal.pin.ts wrote them. */
import { expect, test } from 'vitest';
import { today } from './support/build.js';
import { fixedDirectory } from './support/fixed-directory.js';
import { collectJournal, journalTools, useJournal } from './support/journal.js';
import { hasSealing, releases } from './support/releases.js';
import { servicesNode, textsOf } from './support/services.js';
import { extract } from './support/stored.js';

test.skipIf(journalTools === '').each(releases.filter(hasSealing))(
  'the agent stores the entries that $version left unread, and drops and masks as its pipeline says',
  async (release) => {
    const node = await servicesNode();
    extract(release, 'journal', fixedDirectory);
    await node.start();
    const client = node.client();
    const stored = async (): Promise<string[]> => (await textsOf(client, 'system')).toSorted();
    expect(await stored()).toEqual(['remote 1', 'system 1', 'system 2']);

    useJournal();
    await collectJournal(today, node, ['remote 2', 'system 4']);
    expect(await stored()).toEqual([
      'remote 1',
      'remote 2',
      'system 1',
      'system 2',
      'system 3 password=***',
      'system 4',
    ]);
    expect(await textsOf(client, 'logboom.losses')).toEqual([]);
  },
);
