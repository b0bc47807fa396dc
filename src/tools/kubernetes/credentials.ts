/**
 * Masks credentials in Kubernetes' objects. Output is often shown to others, so they are shown only on request.
 *
 * Masked are the values of Secrets, which include the tokens of service accounts and of kubeadm; the releases that Helm keeps in
 * ConfigMaps; and in all objects, texts whose name or form says that they are credentials. Names and numbers remain.
 */
import { MASK } from "../../base/mask.js";
import { isJsonObject, parseJson, formatJson, setField, type Json, type JsonObject } from "./json.js";

/** Endings of names, without separators and capitals, such as `DB_PASSWORD` and `clientSecret`. */
const CREDENTIAL_NAME =
  /(password|passwd|passphrase|token|apikey|accesskey|secretkey|privatekey|clientsecret|credentials?|restuserkey)$/;
/** A private key in PEM or in a kubeconfig, and a URL with a password. */
const CREDENTIAL_TEXT = /PRIVATE KEY-----|client-key-data: |:\/\/[^/\s:@]*:[^/\s@]+@/;

/** Base64 of compressed data: some tools keep the object that they applied last in such an annotation. */
const COMPRESSED = "H4sI";
/** Longer annotations of a Secret may contain its values in another form. */
const PLAIN_ANNOTATION_MAX = 100;

/** Kinds outside Kubernetes' groups whose content is a credential, by the group. */
const CREDENTIAL_KINDS = /^(OAuth(Access|Authorize)Token|OAuthClient)$/;

/** Returns the object with its credentials masked; the same object if it has none. */
export function withoutCredentials(object: JsonObject): JsonObject {
  const { kind, metadata } = object;
  const isSecret = kind === "Secret";
  const hidden = isSecret
    ? ["data", "stringData", "unknownFields"]
    : kind === "ConfigMap" && isHelmRelease(metadata)
      ? ["data", "binaryData"]
      : typeof kind === "string" && CREDENTIAL_KINDS.test(kind)
        ? ["unknownFields", "secret", "additionalSecrets"]
        : [];
  return mapFields(object, (value, name) => {
    if (hidden.includes(name)) return maskAll(value);
    if (name === "metadata" && isJsonObject(value)) return maskMetadata(value, isSecret);
    return maskNamed(value, name);
  });
}

/** Helm 3 marks its releases with `owner`, Helm 2 with `OWNER`. */
function isHelmRelease(metadata: Json | undefined): boolean {
  const labels = isJsonObject(metadata) ? metadata["labels"] : undefined;
  return isJsonObject(labels) && (labels["owner"] === "helm" || labels["OWNER"] === "TILLER");
}

/** Masks every text below a value; the names remain. */
function maskAll(value: Json): Json {
  if (Array.isArray(value)) return value.map(maskAll);
  if (isJsonObject(value)) return mapFields(value, maskAll);
  return value === null || value === "" ? value : MASK;
}

function maskMetadata(metadata: JsonObject, isSecret: boolean): JsonObject {
  return mapFields(metadata, (value, name) =>
    name === "annotations" && isJsonObject(value)
      ? mapFields(value, (text, key) => (typeof text === "string" ? maskAnnotation(text, key, isSecret) : text))
      : value,
  );
}

/** `kubectl apply` and other tools keep the object that they applied last, as JSON. */
function maskAnnotation(text: string, name: string, isSecret: boolean): Json {
  if (text.startsWith("{")) {
    const applied = parseJson(text);
    if (isJsonObject(applied) && typeof applied["kind"] === "string") {
      const masked = withoutCredentials(applied);
      return masked === applied ? text : formatJson(masked);
    }
    return isSecret ? MASK : maskNamed(text, name);
  }
  if (text.startsWith(COMPRESSED) || (isSecret && text.length > PLAIN_ANNOTATION_MAX)) return MASK;
  return maskNamed(text, name);
}

/** Masks texts that are credentials by their name or their form. */
function maskNamed(value: Json, name: string): Json {
  if (typeof value === "string") return value !== "" && isCredential(value, name) ? MASK : value;
  if (Array.isArray(value)) return mapItems(value, (item) => maskNamed(item, name));
  if (!isJsonObject(value)) return value;
  if (value["kind"] === "Secret") return withoutCredentials(value); // in a template or a list
  // An environment variable: { name, value }.
  const variable = value["name"];
  return mapFields(value, (item, field) =>
    maskNamed(item, field === "value" && typeof variable === "string" ? variable : field),
  );
}

function isCredential(text: string, name: string): boolean {
  return CREDENTIAL_NAME.test(name.toLowerCase().replace(/[-_.]/g, "")) || CREDENTIAL_TEXT.test(text);
}

/** Like `map`, but returns the same list when no item changes. */
function mapItems(items: Json[], change: (item: Json) => Json): Json[] {
  const changed = items.map(change);
  return changed.some((item, i) => item !== items[i]) ? changed : items;
}

/** Returns the same object when no field changes. */
function mapFields(object: JsonObject, change: (value: Json, name: string) => Json): JsonObject {
  let changed: JsonObject | undefined;
  for (const name of Object.keys(object)) {
    const value = change(object[name]!, name);
    if (value === object[name]) continue;
    changed ??= { ...object };
    setField(changed, name, value);
  }
  return changed ?? object;
}
