/** The attribute of a record that is stored although a part of it could not be read. Its value names the cause. */
export const parseErrorKey = 'parse_error';
