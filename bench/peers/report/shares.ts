/** What the samples of a profile were at, for systems that run on Node: no I/O. */
import type { Figures } from '../../support/statistics.js';

interface Activity {
  readonly name: string;
  /** Of the innermost frame. */
  readonly leaf?: RegExp;
  /** Of the name of the thread, and all frames. */
  readonly stack?: RegExp;
}

const kernel = /\[kernel|vmlinux|\.ko\)/;

/** A sample belongs to the first that fits. */
const activities: readonly Activity[] = [
  { name: 'idle', stack: /^swapper/ },
  { name: 'kernel: network', leaf: kernel, stack: / (tcp_|sock_|net_rx)/ },
  { name: 'kernel: files', leaf: kernel, stack: /ext4|xfs|btrfs|jbd2|blk_|iomap|filemap|fsync/ },
  { name: 'kernel: other', leaf: kernel },
  { name: 'zstd', leaf: /zstd/i },
  { name: 'checksums', leaf: /crc32|sha256/i },
  { name: 'LevelDB', leaf: /leveldb|classic.level/i },
  { name: 'V8 collects', stack: /v8::internal::(Heap::Collect|Scaveng|MarkCompact|\w+Marking|\w*Sweeper)/ },
  { name: 'V8 compiles', stack: /v8::internal::(compiler::|Compiler::|baseline::|maglev::)/ },
  { name: 'copies, malloc', leaf: /libc[.-]/ },
  { name: 'HTTP/2, libuv', leaf: / (nghttp2|node::|uv_)/ },
  { name: 'JavaScript', leaf: /\/node\)|perf-\d+\.map|\[JIT\]|\/\/anon/ },
  { name: 'other' },
];

export const activityNames = activities.map(({ name }) => name);

/**
 * @param script what `perf script -F comm,ip,sym,dso` prints: a paragraph a sample
 * @returns percent of all samples, by the name of the activity
 */
export function sharesOf(script: string): Figures {
  const samples = script.split('\n\n').filter((sample) => sample.trim() !== '');
  if (samples.length === 0) return {};
  const found = samples.map((sample) => {
    const innermost = sample.split('\n', 2)[1] ?? '';
    return activities.find(({ leaf, stack }) => leaf?.test(innermost) !== false && stack?.test(sample) !== false)?.name;
  });
  const percentOf = (name: string): number => (100 * found.filter((each) => each === name).length) / samples.length;
  return Object.fromEntries(activityNames.map((name) => [name, percentOf(name)]));
}
