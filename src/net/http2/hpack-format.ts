/**
 * The first byte of each element of an HPACK block (RFC 7541, sections 5.2 and 6).
 *
 * The high bits of that byte, its "pattern", say what the element is. The low bits, its "prefix",
 * begin an integer, which continues in further bytes if it does not fit (section 5.1).
 */

/** A whole field from one of the tables. The integer is its index. */
export const INDEXED_PATTERN = 0x80;
export const INDEXED_PREFIX_BITS = 7;

/**
 * A literal field that is added to the dynamic table. The integer is the index of its name, or 0 if
 * the name follows as a string. The value always follows as a string.
 */
export const ADDED_LITERAL_PATTERN = 0x40;
export const ADDED_LITERAL_PREFIX_BITS = 6;

/** A new size limit for the dynamic table. The integer is that size. */
export const SIZE_UPDATE_PATTERN = 0x20;
export const SIZE_UPDATE_PREFIX_BITS = 5;

/** A literal field that is not added to the table. A "never indexed" field has the same layout. */
export const PLAIN_LITERAL_PATTERN = 0x00;
export const PLAIN_LITERAL_PREFIX_BITS = 4;

/** A string begins with this bit if it is Huffman-coded. The integer is its encoded length. */
export const HUFFMAN_PATTERN = 0x80;
export const STRING_PREFIX_BITS = 7;
