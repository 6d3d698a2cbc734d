/** The receivers of `alerts.receivers`. A node loads this only if it has some, because it needs the template engine. */
import { LogboomError } from '../../../lib/base/errors.js';
import { isHttpUrl, type Configuration } from '../../../server/config/index.js';
import type { AlertNotification, Receiver } from '../common/ports.js';
import { chosenReceivers } from '../common/routing.js';
import { alertsPage, alertText, type AlertText, type BodyGlobals } from './alert-text.js';
import { webhookMessage } from './bodies.js';
import { compileBody } from './body-template.js';
import { Endpoint, readText } from './endpoint.js';
import { webhookResendMs, webhookSender } from './receivers.js';
import { chatMessage, pagerdutyBody, slackBody, teamsBody } from './service-bodies.js';

/**
 * Slack takes a message a second, and PagerDuty 120 events a minute. Teams posts 25 cards in five minutes, and accepts
 * more without posting them, so its interval leaves room for a new leader, which sends at once.
 */
const intervalsMs = { slack: 1000, teams: 13_000, pagerduty: 500, webhook: undefined };

const chatBodies = { slack: slackBody, teams: teamsBody, pagerduty: undefined, webhook: undefined };

/** @throws LogboomError CONFIGURATION_INVALID if a body does not compile */
export function namedReceivers(settings: Configuration['alerts'], globals: () => BodyGlobals): Receiver[] {
  const { receivers, caFile, sendTimeoutMs: timeoutMs } = settings;
  const names = Object.keys(receivers);
  return Object.entries(receivers).map(([name, { type, url, urlFile, secretFile, headers, body }]): Receiver => {
    const place = `alerts.receivers.${name}`;
    const named = { url: `${place}.${url === '' ? 'urlFile' : 'url'}`, secret: `${place}.secretFile` };
    const refuse = (path: string, problem: string): never => {
      throw new LogboomError('CONFIGURATION_INVALID', `${place}.${path}: ${problem}`, { facts: { problems: 1 } });
    };
    const template = body === undefined ? undefined : compileBody(body, type, refuse);
    // A secret that is in the body does not go into a header too.
    const hasSecretInBody =
      secretFile !== '' && (body ? JSON.stringify(body).includes('$secret') : type === 'pagerduty');
    const options = { kind: 'webhook', named, headers, caFile, timeoutMs } as const;
    const post = async (bodyOf: (secret: string) => unknown, signal: AbortSignal): Promise<void> => {
      const address = url || (await readText(urlFile, named.url));
      if (!isHttpUrl(address) || /\s/.test(address)) throw new Error(`${named.url} must hold only a URL`);
      const secret = hasSecretInBody ? await readText(secretFile, named.secret) : '';
      const target = { url: new URL(address), secretFile: hasSecretInBody ? '' : secretFile };
      await new Endpoint({ ...options, ...target }).post(bodyOf(secret), signal);
    };
    const textOf = (notification: AlertNotification): AlertText => alertText(notification, globals());
    const singleBody = (notification: AlertNotification, secret: string): unknown => {
      if (template) return template(textOf(notification), globals(), secret);
      return type === 'pagerduty'
        ? pagerdutyBody(textOf(notification), secret)
        : webhookMessage(notification, globals());
    };
    // The operator's own body has the variables of one alert, so it cannot stand for several.
    const chatBody = template ? undefined : chatBodies[type];
    const intervalMs = intervalsMs[type];
    return {
      name,
      resendMs: webhookResendMs,
      pace: intervalMs === undefined ? undefined : { intervalMs, merges: chatBody !== undefined },
      takes: (ruleLabels) => chosenReceivers(ruleLabels, names).includes(name),
      send: chatBody
        ? (all, signal) => post(() => chatBody(chatMessage(all.map(textOf), alertsPage(globals()))), signal)
        : webhookSender((each, signal) => post((secret) => singleBody(each, secret), signal)),
    };
  });
}
