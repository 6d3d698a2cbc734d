import { LogboomError } from '../../lib/base/errors.js';
import type { Authenticator } from '../../server/auth/authenticator.js';

/**
 * Returns the current read permissions of a rule's author. The rule may read no more than that.
 * @throws LogboomError TOKEN_INVALID
 */
export function rightsOf(authenticator: Authenticator, author: string): (topic: string) => boolean {
  if (authenticator.isOpen) return () => true;
  const mayRead = authenticator.readRightsOf?.(author);
  if (mayRead !== undefined) return mayRead;
  const problem =
    author === ''
      ? 'The rule was applied while tokens were off.'
      : author.startsWith('user=')
        ? `The rule's owner, ${author}, was removed, has no role, or must sign in again.`
        : `Token ${author}, which applied the rule, is withdrawn or has expired.`;
  throw new LogboomError(
    'TOKEN_INVALID',
    `${problem} Give it to another with \`logboom owner change\`; see \`logboom owner list\`. ` +
      'Or apply it again with a token that may read its topics, or * if it names no exact topic.',
  );
}
