/** The attribute of a record that is stored although a part of it could not be read. Its value names the cause. */
export const parseErrorKey = 'parse_error';

/** The attribute that names the field which became a record's line, where that name is none of the usual ones. */
export const messageFieldKey = '_message_field';

/** Shippers put each line that they read under one of these names, whatever it holds. */
export const wrapperNames: readonly string[] = ['message', 'log'];

/** These names stand for the line without a mark. Programs also use the last three for fields that only some of their lines have. */
export const usualLineNames: readonly string[] = [...wrapperNames, 'msg', 'event', 'line'];
