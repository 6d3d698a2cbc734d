/** What can happen between the coordinator's asynchronous steps. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../../src/lib/base/ports/logger.js';
import type { ExternalGroups } from '../../../../../src/services/groups/external-groups.js';
import { ClassicCoordinator } from '../../../../../src/services/protocols/kafka/groups/coordinator.js';
import { classicGroupLimits } from '../../../../../src/services/protocols/kafka/groups/limits.js';
import type { Joined } from '../../../../../src/services/protocols/kafka/groups/member.js';
import { ManualClock } from '../../../../support/manual-clock.js';
import { neverClosed, profile, Request } from './group-rig.js';

/** A token is the list of the topics that it may read. */
class Rig {
  readonly clock = new ManualClock();
  readonly groups = {
    isCoordinator: true,
    authorize: async (_group: string, topics: readonly string[], { authorization = '' }): Promise<void> => {
      if (topics.some((topic) => !authorization.includes(topic))) throw new LogboomError('PERMISSION_DENIED', 'denied');
    },
    beginGeneration: async (): Promise<number> => 7,
  };
  #ids = 0;
  readonly coordinator = new ClassicCoordinator({
    clock: this.clock,
    logger: noLogger,
    groups: this.groups as unknown as ExternalGroups,
    limits: classicGroupLimits,
    newMemberId: () => `member-${++this.#ids}`,
  });

  join(topic: string): Request<Joined> {
    const context = { authorization: topic };
    const beginGeneration = (): Promise<number> => this.coordinator.beginGeneration('g', context);
    const join = { memberId: '', instanceId: null, profile: profile({ topics: [topic] }), beginGeneration };
    return new Request(this.coordinator.withGroup('g', [topic], context, (group) => group.join(join, neverClosed())));
  }

  async settle(): Promise<void> {
    await this.clock.advance(0);
    await this.clock.advance(classicGroupLimits.firstJoinDelayMs);
  }
}

test('rights are checked on the topics of a member that joined during the check', async () => {
  const rig = new Rig();
  const [first, second] = [rig.join('web'), rig.join('db')];
  await rig.settle();
  expect([first.answer.generation, first.answer.members.length, second.outcome]).toEqual([7, 1, 'denied']);
});

test('a node that ceases to coordinate sends away those who wait and those who are being checked', async () => {
  const rig = new Rig();
  const waiting = rig.join('web');
  await rig.clock.advance(0);
  const checked = rig.join('web');
  rig.groups.isCoordinator = false;
  rig.coordinator.forgetAll();
  await rig.settle();
  expect([waiting.outcome, checked.outcome]).toEqual(['notCoordinator', 'notCoordinator']);
  expect(rig.coordinator.membersOf('g')).toEqual([]);
});

test("one member's revoked token is not a fatal error for all", async () => {
  const rig = new Rig();
  rig.groups.beginGeneration = () => Promise.reject(new LogboomError('TOKEN_INVALID', 'revoked'));
  const join = rig.join('web');
  await rig.settle();
  expect(join.outcome).toBe('coordinatorNotAvailable');
});
