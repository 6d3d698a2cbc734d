import { nearestName } from '../../lib/base/suggest.js';

/** Our names, and what kafkajs, nats.js, S2 and others call the same thing. The patterns see neither case nor punctuation. */
const foreignNames: readonly (readonly [ours: string, theirs: RegExp])[] = [
  ['addresses', /^(brokers|(bootstrap)?servers|endpoints)$/],
  ['address', /^(host|port|url|endpoint)$/],
  ['tls', /^ssl$/],
  ['token', /^(accesstoken|authtoken|bearerauth|sasl|authenticator)$/],
  ['codec', /^compression$/],
  ['deadlineMs', /^(request|connection)?timeout(ms|millis)?$/],
  ['attemptsMax', /^(retries|maxattempts)$/],
  ['initialDelayMs', /^(initialretrytime|min(base)?delaymillis)$/],
  ['delayMsMax', /^(maxretrytime|max(base)?delaymillis)$/],
  ['expectedNextSeq', /^(matchseqnum|expect|expected(revision|version|seq)|lastsequence|previousseq)$/],
  ['producer', /^(idempotent|transactionalid|msgid|producerid)$/],
  ['inFlightBatchesMax', /^maxinflight(requests|batches)$/],
  ['shards', /^((num)?partitions|partitioncount|shardcount)$/],
  ['retentionBytes', /^maxbytes$/],
  ['retentionAgeMs', /^(retention(ms|policy)?|maxage|configentries)$/],
  ['group', /^(groupid|durable(name)?|queue)$/],
  ['start', /^(frombeginning|deliverpolicy|autooffsetreset)$/],
  ['commit', /^(autocommit|ackpolicy)$/],
  ['commitIntervalMs', /^autocommitinterval$/],
  ['fromSeq', /^(seq(num)?|offset|(opt)?startseq(num)?|start|frombeginning|deliverpolicy)$/],
  ['sinceMs', /^(timestamp|(opt)?starttime)$/],
  ['last', /^tailoffset$/],
  ['limit', /^(count|max|maxmessages)$/],
  ['attributes', /^headers$/],
  ['timestampNanos', /^time(stamp.*)?$/],
];

/** Returns the known name for which `written` is another library's word, or a typo. */
export function meantName(written: string, known: readonly string[]): string | undefined {
  const plain = written.toLowerCase().replaceAll(/[^a-z0-9]/g, '');
  const foreign = foreignNames.find(([ours, theirs]) => known.includes(ours) && theirs.test(plain));
  return foreign?.[0] ?? nearestName(written, known);
}
