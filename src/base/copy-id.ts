/** The ID of a cluster from `snapshot restore --copy` begins with the bytes of "copy". */

const ID_PREFIX = "636f7079";

/** The ID of a copy, with the low half of a random one. */
export const copyIdFrom = (random: bigint): bigint => (BigInt(`0x${ID_PREFIX}`) << 32n) | BigInt.asUintN(32, random);

/** @param clusterId in hexadecimal */
export const isCopyId = (clusterId: string): boolean => clusterId.length === 16 && clusterId.startsWith(ID_PREFIX);
