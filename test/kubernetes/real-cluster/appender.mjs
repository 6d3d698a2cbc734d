// Runs in a pod, and appends the numbers 0, 1, 2 ... to a topic in each of three ways, until the file /tmp/stop exists.
// Prints a line for each failure, and at the end one of JSON.
import { existsSync, readFileSync } from 'node:fs';
import { request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';

const { LOGBOOM_ADDRESS: address, LOGBOOM_TLS_CA: caFile, LOGBOOM_TOKEN_FILE: tokenFile, PREFIX: prefix } = process.env;
const installed = '/opt/logboom/dist/client/index.js';
const { LogboomClient } = await import(installed);
const client = new LogboomClient({ address, tls: { caFile }, tokenFile });

/** One request on a new connection to the Service, without a second try. */
function post(topic, body) {
  const url = `https://${address.replace(/7400$/, '7403')}/v1/topics/${topic}/records`;
  const headers = { authorization: `Bearer ${readFileSync(tokenFile, 'utf8')}` };
  return new Promise((resolve, reject) => {
    const call = request(url, { method: 'POST', headers, ca: readFileSync(caFile), agent: false }, async (response) => {
      const said = Buffer.concat(await response.toArray().catch(() => []));
      if (response.statusCode === 200) resolve();
      else reject(new Error(`${response.statusCode} ${said}`));
    });
    call.on('error', reject).end(body);
  });
}

const ways = {
  async producer(topic) {
    const appender = await client.appender(topic);
    return (text) => appender.append(text);
  },
  // Without a producer id, the client repeats only what certainly had no effect.
  plain: (topic) => (text) => client.append(topic, [text]),
  http: (topic) => (text) => post(topic, text),
};

const results = [];
for (const [way, open] of Object.entries(ways)) {
  const topic = `${prefix}-${way}`;
  await client.topics.create(topic);
  results.push(run(topic, await open(topic)));
}
console.log('appending');
console.log(JSON.stringify(await Promise.all(results)));
await client.close();

async function run(topic, append) {
  const result = { topic, sent: 0, failed: 0, longestMs: 0 };
  for (; !existsSync('/tmp/stop'); result.sent++) {
    const startedMs = performance.now();
    await append(String(result.sent)).catch((error) => {
      result.failed += 1;
      console.log(new Date().toISOString(), topic, result.sent, error.reason ?? error.code, error.message);
    });
    result.longestMs = Math.max(result.longestMs, Math.round(performance.now() - startedMs));
    await sleep(100);
  }
  return result;
}
