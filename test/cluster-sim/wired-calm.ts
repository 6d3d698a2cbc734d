import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import type { Plan } from '../../cluster-sim/plan.js';

/** No faults, and replicas that are there from the first moment: the simulator wires them together. */
export function wiredCalmPlan(seed: number, durationMs: number): Plan {
  const { membership: _, ...plan } = makePlan(seed, 'calm', durationMs);
  return plan;
}
