/** The messages between the coordinator of exports and the leaders of shards. docs/formats/links.md */
import * as z from 'zod';
import { positionSchema, shardFactsSchema } from '../../groups/shards/shard-probe.js';
import { definitionSchema, shardStateSchema } from './state.js';

const shardPollRequestSchema = z.object({
  stream: z.string(),
  state: shardStateSchema,
  /** A flush waits for the records below this position. */
  until: positionSchema.optional(),
});

/** The request of `export-shards`. The leader starts any work that is due, and reports without waiting for it. */
export const pollRequestSchema = z.object({
  partition: z.int().min(0),
  /** If set, the reports are linearizable, which wakes a partition that is quiesced. */
  isConfirmed: z.boolean(),
  tableEpoch: z.int(),
  definition: definitionSchema,
  shards: z.array(shardPollRequestSchema),
});

export const reportSchema = z.object({
  /** This field is missing if the stream does not exist. */
  facts: shardFactsSchema.extend({ lagMs: z.int() }).optional(),
  /** The position may not fit the stream, so it does not show which records are exported. */
  isInDoubt: z.boolean().optional(),
  /** The error of the last attempt, with the number of attempts that have failed in a row. */
  failure: z.object({ message: z.string(), count: z.int() }).optional(),
});

/**
 * The request of `export-step`, which stores `state` if its revision follows the stored one. The response says whether
 * it was stored.
 */
export const stepSchema = z.object({ name: z.string(), id: z.int(), stream: z.string(), state: shardStateSchema });

export type PollRequest = z.infer<typeof pollRequestSchema>;
export type ShardPollRequest = z.infer<typeof shardPollRequestSchema>;
export type Report = z.infer<typeof reportSchema>;
export type StepRequest = z.infer<typeof stepSchema>;
