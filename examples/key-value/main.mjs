// node examples/key-value/main.mjs set colour blue
import { LogboomClient } from 'logboom';
import { openStore } from './store.mjs';

const [command, ...words] = process.argv.slice(2);
if (words.length !== { get: 1, set: 2, delete: 1, compareAndSet: 3 }[command]) {
  console.error('usage: get KEY | set KEY VALUE | delete KEY | compareAndSet KEY EXPECTED VALUE');
  process.exit(2);
}

const client = new LogboomClient({ address: process.env.LOGBOOM_ADDRESS });
try {
  const store = await openStore(client, 'kv', { snapshotEvery: 100 });
  const result = await store[command](...words);
  if (result !== undefined) console.log(result);
} finally {
  await client.close();
}
