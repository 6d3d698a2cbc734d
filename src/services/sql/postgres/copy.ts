/** The header of a binary COPY has a signature, no flags and no extension. The trailer is a row of -1 columns. */
export const copyHeader = Buffer.concat([Buffer.from('PGCOPY\n\xff\r\n\0', 'latin1'), Buffer.alloc(8)]);
export const copyTrailer = Buffer.of(0xff, 0xff);
