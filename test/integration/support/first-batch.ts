import { randomUUID } from 'node:crypto';

/** A cluster's leaders may change at any time, and only an append with a producer is then sent again. */
export const firstBatchOf = (id: string = randomUUID()) => ({ producer: { id, firstRecordNumber: 0 } });
