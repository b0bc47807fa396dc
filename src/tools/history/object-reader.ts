/** An object of Kubernetes in readable forms, with credentials masked unless they were requested. */
export interface ReadObject {
  /** A few words. */
  readonly summary: string;
  /** Lines of text. */
  readonly yaml: string;
  /** The same, to compare versions. */
  readonly json: string;
}

/** Reads objects of Kubernetes; undefined for any other value. The caller provides it, since loading it takes longer than reading most logs. */
export type ObjectReader = (key: Uint8Array, value: Uint8Array) => ReadObject | undefined;
