/** What each holder does after each event. */
import type { events } from './events.js';
import type { holders } from './holders.js';
import type { Mode, Outcome } from './trial.js';

/** A mode that is left out is not tried, because the holder does not have it. */
export type Cell = Partial<Record<Mode, Outcome>>;
export type Column = keyof typeof holders;
type Row = Readonly<Record<Column, Cell>>;

const exact: Outcome = { kind: 'exact' };
const gap: Outcome = { kind: 'gap' };
const repeats: Outcome = { kind: 'repeat' };
const blind: Outcome = { kind: 'blind' };
const stops = (error: string): Outcome => ({ kind: 'stop', error: new RegExp(`^(${error})`) });
const restarts = (error: string): Outcome => ({ kind: 'restart', error: new RegExp(`^(${error})`) });
const both = (outcome: Outcome): Cell => ({ running: outcome, resumed: outcome });

const mismatch = stops('STREAM_EPOCH_MISMATCH');
const trimmed = stops('RECORD_TRIMMED');

const allExact: Row = {
  tail: both(exact),
  'page token': { resumed: exact },
  'filtered tail': both(exact),
  group: both(exact),
  Kafka: both(exact),
  'compacted topic': both(exact),
  export: both(exact),
  archive: both(exact),
  producer: both(exact),
  agent: both(exact),
  state: both(exact),
  alert: { running: exact },
};

/** A client that is beyond the cut stops. Whatever finds its position on the server goes on from the cut. */
const newEpoch: Row = {
  ...allExact,
  tail: both(mismatch),
  'page token': { resumed: mismatch },
  'filtered tail': both(mismatch),
  group: { running: mismatch, resumed: exact },
  producer: { running: mismatch, resumed: exact },
  state: { running: mismatch, resumed: exact },
};

/** The rule reads on while the node does not know yet that it went back. */
const lateEpoch: Row = { ...newEpoch, alert: { running: repeats } };

/** A holder that met the deletion may have stopped, but its position is good again. */
const metDeletion: Cell = { running: restarts('STREAM_NOT_FOUND|RECORD_TRIMMED|SEQ_BEYOND_END'), resumed: exact };

/** A running holder is at the end, so only a stopped one is overtaken. */
const frontExpired: Row = {
  ...allExact,
  tail: { running: exact, resumed: trimmed },
  'page token': { resumed: trimmed },
  'filtered tail': { running: exact, resumed: trimmed },
  group: { running: exact, resumed: trimmed },
  Kafka: { running: exact, resumed: stops('_AUTO_OFFSET_RESET.*Offset out of range') },
  export: { running: exact, resumed: gap },
  archive: { running: exact, resumed: stops('ARCHIVE_INCOMPLETE') },
  state: { running: exact, resumed: trimmed },
};

export const table: Readonly<Record<keyof typeof events, Row>> = {
  restore: newEpoch,
  survivor: newEpoch,
  'backup with a fork': lateEpoch,
  'backup without a fork': {
    ...newEpoch,
    // A fetch has only an offset and a leader epoch, and neither tells the two histories apart. docs/send/kafka.md warns of it.
    'compacted topic': { running: blind, resumed: exact },
    export: both(stops('EXPORT_FAILED.*has other records under the seqs')),
    archive: both(stops('EXPORT_FAILED.*has other records under the seqs')),
    producer: { running: stops('PRODUCER_GAP'), resumed: exact },
  },
  clone: newEpoch,
  'accepted rollback': newEpoch,
  salvage: lateEpoch,
  'delete and create': {
    ...newEpoch,
    tail: { running: stops('STREAM_NOT_FOUND'), resumed: mismatch },
    'filtered tail': both(stops('STREAM_NOT_FOUND')),
    group: { running: stops('STREAM_NOT_FOUND'), resumed: exact },
    Kafka: { running: exact, resumed: stops('_AUTO_OFFSET_RESET.*no previously committed offset') },
  },
  'delete and recover': {
    ...allExact,
    tail: metDeletion,
    'filtered tail': metDeletion,
    group: metDeletion,
    // These two keep the stream's epoch for as long as they run.
    producer: { running: restarts('STREAM_EPOCH_MISMATCH'), resumed: exact },
    state: { running: restarts('STREAM_EPOCH_MISMATCH'), resumed: exact },
  },
  'front deleted and recovered': allExact,
  retention: frontExpired,
  'disk share': { ...frontExpired, state: both(exact) },
  // The state's snapshot stays, but it does not cover the erased record that a stopped instance has missed.
  erasure: { ...allExact, state: { running: exact, resumed: stops('RECORDS_LOST') } },
  growth: { ...allExact, state: both(stops('STREAM_IS_SHARD')) },
};
