/** The keys that recent calls on this member have created and been granted. Such a call does not clean up, so its key needs no take-over. */
const KEYS_MAX = 1_000;

export class GrantedKeys {
  /** Their create revisions, oldest first. */
  readonly #revisions = new Set<number>();

  add(createRevision: number): void {
    this.#revisions.add(createRevision);
    if (this.#revisions.size > KEYS_MAX) this.#revisions.delete(this.#revisions.values().next().value!);
  }

  has(createRevision: number): boolean {
    return this.#revisions.has(createRevision);
  }
}
