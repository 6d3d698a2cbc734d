/** The variables that Kubernetes puts into every pod for each Service of its namespace. */

const serviceLink = /_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$/;

/**
 * A Service named `logboom` or `logboom-http` brings `LOGBOOM_PORT` or `LOGBOOM_HTTP_PORT`, which are settings as well.
 * There the value, `tcp://10.0.0.1:7400`, and the Service's other variables show that no user has set it.
 */
export function isServiceLink(name: string, environment: Readonly<Record<string, string | undefined>>): boolean {
  if (serviceLink.test(name)) return true;
  if (!name.endsWith('_PORT') || !/^(tcp|udp|sctp):\/\//.test(environment[name] ?? '')) return false;
  return environment[name.replace(/_PORT$/, '_SERVICE_HOST')] !== undefined;
}
