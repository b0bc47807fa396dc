/**
 * Masks credentials in the Kubernetes objects that commands such as `walnut export` and `walnut
 * history` show. The output of a command often ends up in a ticket or a log, so credentials are
 * shown only on request.
 *
 * These values are masked:
 *
 * - the values of Secrets, which include the tokens of service accounts and of kubeadm;
 * - the releases that Helm keeps in ConfigMaps, and the content of OpenShift's OAuth objects;
 * - in every object, each string whose field name or whose form says that it is a credential.
 *
 * The names of fields always remain.
 *
 * Each masking function returns the argument itself, and no copy, if it has masked nothing. Callers
 * rely on that: they compare by identity to find out whether, and where, something was masked.
 */
import { MASK } from "../../base/display/mask.ts";
import {
  assignFields,
  fieldPath,
  isJsonObject,
  parseJson,
  formatJson,
  setField,
  type Json,
  type JsonObject,
} from "./json.ts";

/**
 * The endings of field names that hold credentials, such as `DB_PASSWORD` and `clientSecret`. It is
 * matched against a name in lower case and without separators.
 */
const CREDENTIAL_NAME =
  /(password|passwd|passphrase|token|apikey|accesskey|secretkey|privatekey|clientsecret|credentials?|clientkeydata|restuserkey)$/;
/** Matches a private key in PEM or in a kubeconfig, and a URL with a password. */
const CREDENTIAL_TEXT = /PRIVATE KEY-----|client-key-data: |:\/\/[^/\s:@]*:[^/\s@]+@/;
/** Matches `PRIVATE KEY-----` in base64, at each of the three alignments that it can have. */
const ENCODED_KEY = /UFJJVkFURSBLRVktLS0t|BSSVZBVEUgS0VZLS0tLS|QUklWQVRFIEtFWS0tLS0t/;

/**
 * The beginning of gzip data in base64. Some tools keep a compressed copy of the object that they
 * applied last in an annotation.
 */
const GZIP_IN_BASE64 = "H4sI";
/** A longer annotation of a Secret is masked, because it may hold the values in another form. */
const PLAIN_ANNOTATION_MAX = 100;

/** OpenShift's kinds whose content is a credential. */
const CREDENTIAL_KINDS = /^(OAuth(Access|Authorize)Token|OAuthClient)$/;

/** The top-level fields of a Secret that are not masked as a whole. */
const PUBLIC_FIELDS = ["apiVersion", "kind", "metadata", "type", "immutable"];

/** The limits of `maskedPaths`. */
const LISTED_PATHS_MAX = 1_000;
const PARENT_PATH_LENGTH_MAX = 500;

/**
 * Returns a copy of the object with its credentials masked, or the object itself if it has none.
 *
 * @param isStoredAsSecret whether to treat the object as a Secret, whatever its kind
 */
export function withoutCredentials(object: JsonObject, isStoredAsSecret = false): JsonObject {
  const isSecret = isStoredAsSecret || object["kind"] === "Secret";
  const credentialFields = credentialFieldsOf(object);
  return mapFields(object, (value, name) => {
    const isCredential = isSecret ? !PUBLIC_FIELDS.includes(name) : credentialFields.includes(name);
    if (isCredential) return maskAll(value);
    if (name === "metadata" && isJsonObject(value)) return maskMetadata(value, isSecret);
    return maskByNameOrForm(value, name);
  });
}

/**
 * Returns the paths of the fields that `withoutCredentials` has replaced, such as
 * `spec.containers[0].env[1].value`. Each path repeats the names above it, so a complete list could
 * be far larger than the object. Only the first paths are returned, and a long path ends early.
 */
export function maskedPaths(original: Json, masked: Json): string[] {
  return replacedPaths(original, masked, "").take(LISTED_PATHS_MAX).toArray();
}

function* replacedPaths(original: Json, masked: Json, path: string): Generator<string> {
  if (original === masked) return;
  const mayDescend = path.length <= PARENT_PATH_LENGTH_MAX;
  if (mayDescend && Array.isArray(original) && Array.isArray(masked)) {
    for (const [i, item] of original.entries()) {
      yield* replacedPaths(item, masked[i]!, `${path}[${i}]`);
    }
  } else if (mayDescend && isJsonObject(original) && isJsonObject(masked)) {
    for (const name of Object.keys(original)) {
      yield* replacedPaths(original[name]!, masked[name]!, fieldPath(path, name));
    }
  } else {
    yield path;
  }
}

/** Returns the top-level fields that are credentials as a whole, for kinds other than Secret. */
function credentialFieldsOf({ kind, metadata }: JsonObject): string[] {
  if (kind === "ConfigMap" && isHelmRelease(metadata)) return ["data", "binaryData"];
  if (typeof kind === "string" && CREDENTIAL_KINDS.test(kind)) {
    // Walnut does not know the protobuf fields of OpenShift's kinds. So every field except the
    // metadata is decoded into `unknownFields` (`decode-object.ts`).
    return ["unknownFields", "secret", "additionalSecrets"];
  }
  return [];
}

/** Helm 3 marks its releases with the label `owner`, and Helm 2 with `OWNER`. */
function isHelmRelease(metadata: Json | undefined): boolean {
  const labels = isJsonObject(metadata) ? metadata["labels"] : undefined;
  return isJsonObject(labels) && (labels["owner"] === "helm" || labels["OWNER"] === "TILLER");
}

/** Masks every scalar in a value, except null and the empty string. */
function maskAll(value: Json): Json {
  if (Array.isArray(value)) return mapItems(value, maskAll);
  if (isJsonObject(value)) return mapFields(value, maskAll);
  return value === null || value === "" ? value : MASK;
}

/** Masks the credentials in labels and annotations. The other fields of the metadata remain. */
function maskMetadata(metadata: JsonObject, isSecret: boolean): JsonObject {
  return mapFields(metadata, (value, name) => {
    if (name === "labels") return maskByNameOrForm(value, name);
    if (name !== "annotations" || !isJsonObject(value)) return value;
    return mapFields(value, (text, key) =>
      typeof text === "string" ? maskAnnotation(text, key, isSecret) : text,
    );
  });
}

/**
 * Masks one annotation. `kubectl apply` and other tools keep the object that they applied last in
 * an annotation, so the annotations of a Secret may repeat its values.
 */
function maskAnnotation(text: string, name: string, isSecret: boolean): Json {
  if (text.startsWith(GZIP_IN_BASE64)) return MASK;
  if (!isSecret) return maskByNameOrForm(text, name);

  const applied = maybeEmbeddedObject(text);
  if (applied !== undefined && typeof applied["kind"] === "string") {
    return maskEmbedded(text, applied, true);
  }
  const mayHoldValues = text.startsWith("{") || text.length > PLAIN_ANNOTATION_MAX;
  return mayHoldValues ? MASK : maskByNameOrForm(text, name);
}

/**
 * Masks each string in a value that is a credential by its field's name or by its form.
 *
 * @param name the name of the field that has the value
 */
function maskByNameOrForm(value: Json, name: string): Json {
  if (typeof value === "string") return value === "" ? value : maskText(value, name);
  if (Array.isArray(value)) return mapItems(value, (item) => maskByNameOrForm(item, name));
  if (!isJsonObject(value)) return value;

  // A template or a list may contain a whole Secret.
  if (value["kind"] === "Secret" && ("data" in value || "stringData" in value)) {
    return withoutCredentials(value);
  }

  // An environment variable is `{ name, value }`, so its value is judged by the variable's name.
  const variable = value["name"];
  return mapFields(value, (item, field) =>
    maskByNameOrForm(item, field === "value" && typeof variable === "string" ? variable : field),
  );
}

function maskText(text: string, name: string): string {
  if (CREDENTIAL_NAME.test(name.toLowerCase().replace(/[-_.]/g, ""))) return MASK;
  const embedded = maybeEmbeddedObject(text);
  const shown = embedded === undefined ? text : maskEmbedded(text, embedded, false);
  return CREDENTIAL_TEXT.test(shown) || ENCODED_KEY.test(shown) ? MASK : shown;
}

/** Parses a string that holds a JSON object, as an annotation or a file in a ConfigMap may. */
function maybeEmbeddedObject(text: string): JsonObject | undefined {
  const json = /^\s*\{/.test(text) ? parseJson(text) : undefined;
  return isJsonObject(json) ? json : undefined;
}

/** Masks the object that was parsed from `text`. Returns `text` itself if nothing is masked. */
function maskEmbedded(text: string, embedded: JsonObject, isSecret: boolean): string {
  const masked =
    typeof embedded["kind"] === "string"
      ? withoutCredentials(embedded, isSecret)
      : maskByNameOrForm(embedded, "");
  return masked === embedded ? text : formatJson(masked);
}

/** Works like `Array.map`, but returns the same array if no item changes. */
function mapItems(items: Json[], change: (item: Json) => Json): Json[] {
  const changed = items.map(change);
  return changed.some((item, i) => item !== items[i]) ? changed : items;
}

/** Maps the values of an object's fields, and returns the same object if no value changes. */
function mapFields(object: JsonObject, change: (value: Json, name: string) => Json): JsonObject {
  let changed: JsonObject | undefined;
  for (const name of Object.keys(object)) {
    const value = change(object[name]!, name);
    if (value === object[name]) continue;
    changed ??= assignFields({}, object);
    setField(changed, name, value);
  }
  return changed ?? object;
}
