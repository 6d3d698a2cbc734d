/** What stands around the rows of a binary COPY: a signature, no flags and no extension; and a row of -1 columns. */
export const copyHeader = Buffer.concat([Buffer.from('PGCOPY\n\xff\r\n\0', 'latin1'), Buffer.alloc(8)]);
export const copyTrailer = Buffer.of(0xff, 0xff);
