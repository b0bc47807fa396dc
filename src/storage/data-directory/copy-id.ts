/**
 * Marks the clusters that `snapshot restore --copy` creates. The ID of such a cluster begins with
 * the four bytes of the word "copy".
 */

const ID_PREFIX = "636f7079";

/** Creates the cluster ID of a copy from the low 32 bits of a random ID. */
export function copyIdFrom(randomId: bigint): bigint {
  return (BigInt(`0x${ID_PREFIX}`) << 32n) | BigInt.asUintN(32, randomId);
}

/** Whether a hexadecimal cluster ID has the form that `copyIdFrom` creates. */
export function isCopyId(clusterId: string): boolean {
  return clusterId.length === 16 && clusterId.startsWith(ID_PREFIX);
}
