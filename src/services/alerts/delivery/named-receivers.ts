/** The receivers of `alerts.receivers`. A node loads this only if it has some, because it needs the template engine. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Configuration } from '../../../server/config/index.js';
import { isHttpUrl } from '../../../server/config/named-receivers.js';
import type { Receiver } from '../common/ports.js';
import { chosenReceivers } from '../common/routing.js';
import { webhookMessage } from './bodies.js';
import { compileBody, type BodyGlobals } from './body-template.js';
import { Endpoint, readText } from './endpoint.js';
import { webhookResendMs, webhookSender } from './receivers.js';
import { serviceBodies } from './service-bodies.js';

/** @throws LogboomError CONFIGURATION_INVALID if a body does not compile */
export function namedReceivers(settings: Configuration['alerts'], globals: () => BodyGlobals): Receiver[] {
  const { receivers, caFile, sendTimeoutMs: timeoutMs } = settings;
  const names = Object.keys(receivers);
  return Object.entries(receivers).map(([name, { type, url, urlFile, secretFile, headers, body }]): Receiver => {
    const place = `alerts.receivers.${name}`;
    const named = { url: `${place}.${url === '' ? 'urlFile' : 'url'}`, secret: `${place}.secretFile` };
    const source = body ?? serviceBodies[type];
    const refuse = (path: string, problem: string): never => {
      throw new LogboomError('CONFIGURATION_INVALID', `${place}.${path}: ${problem}`, { facts: { problems: 1 } });
    };
    const template = source === undefined ? undefined : compileBody(source, refuse);
    // A secret that is in the body does not go into a header too.
    const hasSecretInBody = secretFile !== '' && JSON.stringify(source ?? '').includes('$secret');
    const options = { kind: 'webhook', named, headers, caFile, timeoutMs } as const;
    return {
      name,
      resendMs: webhookResendMs,
      takes: (ruleLabels) => chosenReceivers(ruleLabels, names).includes(name),
      send: webhookSender(async (notification, signal) => {
        const address = url || (await readText(urlFile, named.url));
        if (!isHttpUrl(address) || /\s/.test(address)) throw new Error(`${named.url} must hold only a URL`);
        const secret = hasSecretInBody ? await readText(secretFile, named.secret) : '';
        const message = template?.(notification, globals(), secret) ?? webhookMessage(notification, globals());
        const target = { url: new URL(address), secretFile: hasSecretInBody ? '' : secretFile };
        await new Endpoint({ ...options, ...target }).post(message, signal);
      }),
    };
  });
}
