// A worker whose format ends its thread at the word "crash", and never returns from the word "stall".
import { serveTasks } from '../../../dist/lib/platform/worker-pool.js';
import { decodeTask } from '../../../dist/services/ingest/decode-task.js';

const words = {
  name: 'words',
  decode(body, out) {
    for (const word of body.toString().split(' ')) {
      if (word === 'crash') throw new TypeError('a fault of the test');
      if (word === 'stall') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      out.begin();
      out.text(word);
      out.end();
    }
  },
};

serveTasks([decodeTask([words])]);
