/**
 * The error for a value in etcd that looks like an object of Kubernetes, but cannot be decoded.
 * `readValue` catches it, and classifies the value as `damaged`.
 */
import { CodedError } from "../../base/errors.ts";

export class KubernetesError extends CodedError<"KUBERNETES_DAMAGED"> {
  override readonly name = "KubernetesError";
}

/**
 * Returns the error for a damaged object.
 *
 * @param path the path of the damaged field, such as `Pod.spec.containers`
 * @param why what is wrong with that field
 */
export function damagedObjectError(path: string, why: string): KubernetesError {
  return new KubernetesError(
    "KUBERNETES_DAMAGED",
    `the stored object cannot be decoded at ${path}: ${why}`,
  );
}
