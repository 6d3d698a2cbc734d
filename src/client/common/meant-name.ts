import { editDistance, nearestName } from '../../lib/base/suggest.js';

/** Our names, and what kafkajs, nats.js, S2 and others call the same thing. The patterns see neither case nor punctuation. */
const foreignNames: readonly (readonly [ours: string, theirs: RegExp])[] = [
  ['addresses', /^(brokers|(bootstrap)?servers|endpoints)$/],
  ['address', /^(host|port|url|endpoint)$/],
  ['tls', /^ssl$/],
  ['token', /^(accesstoken|authtoken|bearerauth|sasl|authenticator)$/],
  ['signal', /^abortsignal$/],
  ['codec', /^compression$/],
  ['deadlineMs', /^(request|connection)?timeout(ms|millis)?$/],
  ['attemptsMax', /^(retries|maxattempts)$/],
  ['initialDelayMs', /^(initialretrytime|min(base)?delaymillis)$/],
  ['delayMsMax', /^(maxretrytime|max(base)?delaymillis)$/],
  [
    'expectedNextSeq',
    /^(matchseqnum|expect|expected(last)?(revision|version|offset|seq(uence|num)?)|lastsequence|previousseq)$/,
  ],
  ['producer', /^(idempotent|transactionalid|producerid)$/],
  ['inFlightBatchesMax', /^maxinflight(requests|batches)$/],
  ['batchBytesMax', /^maxbatchbytes$/],
  ['batchRecordsMax', /^maxbatchrecords$/],
  ['pendingBytesMax', /^maxinflightbytes$/],
  ['shards', /^((num)?partitions|(partition|shard)?count)$/],
  ['retentionBytes', /^maxbytes$/],
  ['retentionAgeMs', /^(retention(ms|policy)?|maxage|configentries)$/],
  ['group', /^(groupid|durable(name)?|queue)$/],
  ['start', /^(frombeginning|deliverpolicy|autooffsetreset)$/],
  ['commit', /^(autocommit|ackpolicy)$/],
  ['commitIntervalMs', /^autocommitinterval$/],
  ['fromSeq', /^(seq(num)?|offset|(opt)?startseq(num)?|start|frombeginning|deliverpolicy)$/],
  ['sinceMs', /^(timestamp|(opt)?starttime)$/],
  ['startNanos', /^(start(time)?|since(ms)?|from)$/],
  ['endNanos', /^(end(time)?|until(ms)?|to)$/],
  ['last', /^tailoffset$/],
  ['limit', /^(count|max|maxmessages)$/],
  ['attributes', /^headers$/],
  ['timestampNanos', /^time(stamp.*)?$/],
];

/** Returns the known name for which `written` is another library's word, or a typo. */
export function meantName(written: string, known: readonly string[]): string | undefined {
  const plain = written.toLowerCase().replaceAll(/[^a-z0-9]/g, '');
  const foreign = foreignNames.find(([ours, theirs]) => known.includes(ours) && theirs.test(plain));
  if (foreign !== undefined) return foreign[0];
  const nearest = nearestName(written, known);
  return nearest !== undefined && isTypo(plain, nearest.toLowerCase()) ? nearest : undefined;
}

/** Returns a sentence with a space before it, if the value of `written` would be wrong under our name. */
export function differenceOf(written: string, meant: string): string {
  const isOfLast = meant === 'expectedNextSeq' && /^expect$|last|previous|revision|version/i.test(written);
  return isOfLast ? " It is the next record's seq, so add 1 to the last record's." : '';
}

/** Two other letters make another word of a short one, as `last` of `wait`, or `trim` of `from`. */
function isTypo(written: string, name: string): boolean {
  if (written.length > 5 || name.startsWith(written) || name.endsWith(written)) return true;
  const letters = (word: string): string => word.split('').sort().join('');
  return editDistance(written, name) <= 1 || letters(written) === letters(name);
}
