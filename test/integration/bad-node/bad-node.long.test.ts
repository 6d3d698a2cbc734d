/**
 * One node of three is up and wrong. Each acknowledged record is there once, the other two go on serving, and
 * `logboom cluster status` names the node.
 */
import { expect, test, type TestContext } from 'vitest';
import { isSoak } from '../../support/rounds.js';
import { freePorts } from '../support/free-ports.js';
import { smallSegments } from '../support/sealed-history.js';
import type { Settings } from '../support/server-process.js';
import { ShiftedClock } from '../support/shifted-clock.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import * as defects from './defects.js';
import { oddNode, Scene, soundNodes } from './scene.js';

interface Row {
  readonly name: string;
  readonly spoil: (scene: Scene, context: TestContext) => Promise<defects.Mend>;
  /** The code of the finding that names the node. A defect without one must leave the cluster well. */
  readonly code?: RegExp;
  /** The cluster mends the node by itself, so the headline names it only for a moment. */
  readonly heals?: boolean;
  readonly settings?: Settings;
  readonly runsInCi?: boolean;
}

const rolledBack = { code: /DISK_ROLLED_BACK/, heals: true };
/** The node itself learns from its peers that they cannot call it. */
const unreachable = /NODE_UNREACHABLE|NODE_UNFIT/;

const rows: readonly Row[] = [
  { name: 'a disk that is put back while the others run', spoil: defects.rollBack, ...rolledBack },
  {
    name: 'a disk that is put back beside a witness',
    spoil: defects.rollBackBesideWitness,
    ...rolledBack,
  },
  {
    name: 'a clock that is ahead',
    spoil: (scene) => defects.startWithClock(scene, new ShiftedClock(9)),
    code: /CLOCKS_DIFFER/,
    runsInCi: true,
  },
  {
    name: 'a clock that is behind',
    spoil: (scene) => defects.startWithClock(scene, new ShiftedClock(-9)),
    code: /CLOCKS_DIFFER/,
  },
  { name: 'a clock that jumps while it leads', spoil: defects.jumpClock, code: /CLOCKS_DIFFER/ },
  { name: 'the address of another cluster', spoil: defects.advertiseStranger, code: unreachable },
  {
    name: 'a wrong port',
    spoil: async (scene) => defects.restartWith(scene, { advertisedAddresses: [`127.0.0.1:${await freePorts(1)}`] }),
    code: unreachable,
  },
  { name: 'clones in another installation', spoil: defects.startClones },
  {
    name: 'a missing repository',
    spoil: (scene) => defects.changeRepository(scene, temporaryDirectory()),
    code: /REPOSITORY_MISMATCH/,
    settings: smallSegments,
  },
  {
    name: 'a foreign repository',
    spoil: async (scene) => defects.changeRepository(scene, await defects.foreignRepository()),
    code: /REPOSITORY_MISMATCH/,
    settings: smallSegments,
  },
  {
    name: 'a read-only repository',
    spoil: (scene, context) => defects.changeRepository(scene, defects.readOnlyView(scene.repository, context)),
    code: /REPOSITORY_UNUSABLE/,
    settings: smallSegments,
  },
  { name: 'a damaged batch', spoil: defects.damage, code: /REPLICA_CORRUPT|REPLICAS_MOVING/, heals: true },
  {
    name: 'a slow disk',
    spoil: (scene) => defects.restartWith(scene, {}, ['test/integration/support/run-faulty-node.mjs', '--slow']),
    code: /NODE_UNFIT/,
  },
  { name: 'a slow link', spoil: defects.slowLink, code: /NODE_UNFIT/ },
  { name: 'a full disk', spoil: defects.fillDisk, code: /NODE_REFUSES_APPENDS/ },
];

const allNodes = [...soundNodes, oddNode];
const allIsWell = { headline: expect.stringMatching(/all is well$/) as string };

async function expectNamed(scene: Scene, { code, heals }: Row): Promise<void> {
  if (code === undefined) return scene.expectStatus(allNodes, allIsWell);
  const finding = {
    code: expect.stringMatching(code) as string,
    nodes: expect.toSatisfy((ids: number[]) => ids.length > 0 && ids.every((id) => id === oddNode)) as unknown,
  };
  if (heals) {
    await scene.expectStatus([2], { findings: expect.arrayContaining([expect.objectContaining(finding)]) as unknown });
    // A damaged leader hands over only when another replica has verified its data.
    return scene.expectStatus([2], { headline: expect.stringMatching(/serving|all is well/) as string });
  }
  await scene.expectLedByOthers();
  const headline = expect.stringMatching(/; node 1 \(node-1\) needs attention; the cluster is serving$/) as string;
  await scene.expectStatus(allNodes, { headline, first: finding });
}

for (const row of rows) {
  test.runIf(isSoak || row.runsInCi)(`one node has ${row.name}`, async (context) => {
    const scene = await Scene.start(row.settings);
    const mend = await scene.written.during(row.spoil(scene, context));
    await expectNamed(scene, row);
    await scene.expectServing();
    await mend();
    await scene.expectWhole();
    await scene.expectStatus(allNodes, allIsWell);
  });
}
