/** The requests that write, read and delete records. */
import { deleteRecordsHandler } from './delete-records.js';
import { epochEndsHandler } from './epoch-ends.js';
import { fetchHandler } from './fetch.js';
import { listOffsetsHandler } from './list-offsets.js';
import { initProducerIdHandler, produceHandler } from './produce.js';
import type { Handler, KafkaParts } from '../wire/handler.js';

export function recordHandlers(parts: KafkaParts): Handler[] {
  return [
    produceHandler(parts),
    initProducerIdHandler(parts),
    fetchHandler(parts),
    listOffsetsHandler(parts),
    epochEndsHandler(parts),
    deleteRecordsHandler(parts),
  ];
}
