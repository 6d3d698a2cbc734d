/** Kafka's classic consumer groups, and their offsets. */
import { randomUUID } from 'node:crypto';
import type { Handler, KafkaParts } from '../wire/handler.js';
import { adminHandlers } from './admin.js';
import { ClassicCoordinator } from './coordinator.js';
import { findCoordinatorHandler } from './find-coordinator.js';
import { classicGroupLimits } from './limits.js';
import { membershipHandlers } from './membership.js';
import { offsetHandlers } from './offsets.js';

export function groupHandlers(parts: KafkaParts): Handler[] {
  const coordinator = new ClassicCoordinator({
    clock: parts.environment.clock,
    groups: parts.groups,
    limits: classicGroupLimits,
    newMemberId: (prefix) => `${prefix}-${randomUUID()}`,
  });
  parts.groups.attach(coordinator);
  for (const signal of [parts.draining, parts.stopped]) signal.addEventListener('abort', () => coordinator.close());
  return [
    findCoordinatorHandler(parts),
    ...offsetHandlers(parts, coordinator),
    ...membershipHandlers(parts, coordinator),
    ...adminHandlers(parts, coordinator),
  ];
}
