/**
 * Sends HTTP requests to a server's JSON gateway as bytes, so that a test controls methods, targets
 * and headers that normal clients cannot send, and formats the responses so that those of two
 * servers can be compared.
 */
import http from "node:http";

export interface GatewayRequest {
  readonly path: string;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

export interface GatewayAnswer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
  /** Whether the connection ended within the body, or this side closed it. */
  readonly isCut: boolean;
}

/**
 * Time after which a server that sends nothing is considered not to respond, which is reported as
 * status 0.
 */
const SILENCE_MS = 5_000;

/**
 * Sends a request to the server under test and to the reference. A write that Walnut rejects for
 * unknown input is not sent to the reference, which would execute it and then have other data.
 */
export async function askToCompare(
  reference: string,
  tested: string,
  request: GatewayRequest,
): Promise<[GatewayAnswer, GatewayAnswer] | "rejected write"> {
  // etcd answers a change of members before raft has recorded that it is applied, and drops a
  // change that arrives before that. A request for the alarms goes through the log, so it returns
  // later.
  if (request.path.includes("/cluster/member/")) {
    await askGateway(reference, { path: "/v3/maintenance/alarm", body: "{}" });
  }
  const testedAnswer = await askGateway(tested, request);
  if (isStrictRejection(testedAnswer)) return "rejected write";
  return [await askGateway(reference, request), testedAnswer];
}

/** Whether Walnut has rejected a write for input that etcd ignores. */
function isStrictRejection({ status, body }: GatewayAnswer): boolean {
  return status === 400 && /(unknown|ignored) (field|value) .* in a write: /s.test(body);
}

/**
 * @param leaveAfter number of lines of the body after which this side closes the connection, for
 *   streams that do not end
 */
export async function askGateway(
  address: string,
  { path, method = "POST", headers = {}, body = "" }: GatewayRequest,
  leaveAfter = Infinity,
): Promise<GatewayAnswer> {
  const [host, port] = address.split(":");
  return new Promise((resolve, reject) => {
    const request = http.request({ host, port, path, method, headers, agent: false });
    request.on("error", (error) =>
      reject(new Error(`${method} ${path} to ${address}: ${error.message}`)),
    );
    request.on("response", (response) => {
      let text = "";
      const done = (isCut: boolean): void => {
        resolve({ status: response.statusCode!, headers: response.headers, body: text, isCut });
        request.destroy();
      };
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
        if (text.split("\n").length > leaveAfter) done(true);
      });
      response.on("end", () => done(!response.complete));
      response.on("error", () => done(true));
    });
    request.setTimeout(SILENCE_MS, () => {
      resolve({ status: 0, headers: {}, body: "", isCut: true });
      request.destroy();
    });
    request.end(body);
  });
}

/** The headers that matter to clients and browsers. */
const COMPARED_HEADERS = [
  "content-type",
  "grpc-metadata-content-type",
  "location",
  "allow",
  "x-content-type-options",
  "access-control-allow-origin",
  "access-control-allow-methods",
  "access-control-allow-headers",
];

/** Fields that depend on the member, the time or chance: only their presence is compared. */
const MASKED = new Set(
  (
    "cluster_id member_id raft_term raftTerm raftIndex raftAppliedIndex leader dbSize dbSizeInUse memberID peerURLs clientURLs token hash " +
    "remaining_bytes blob"
  ).split(" "),
);
/** Fields of responses that the reference does not have, because they were added in etcd 3.6. */
const ADDED = new Set(["hash_revision", "storageVersion", "dbSizeQuota", "downgradeInfo"]);

/**
 * Formats a response for comparison: its status, the headers above, and its JSON with the original
 * order of fields. Documented differences (`docs/develop/gateway.md`) are removed: spaces, and the
 * field `error` of an error, which must equal `message`.
 *
 * @param masked additional fields of which only the presence is compared
 */
export function describeGatewayAnswer(
  { status, headers, body }: GatewayAnswer,
  masked: readonly string[] = [],
): string {
  const headerLines = COMPARED_HEADERS.filter((name) => headers[name] !== undefined).map(
    (name) => `${name}: ${String(headers[name])}`,
  );
  const isJson = headers["content-type"]?.startsWith("application/json") === true;
  const lines = isJson
    ? body.split("\n").map((line) => (line === "" ? "" : describeJson(line, masked)))
    : [body];
  return [status, ...headerLines, ...lines].join("\n");
}

/** Formats one line of JSON for comparison. */
export function describeJson(line: string, masked: readonly string[] = []): string {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return `no JSON: ${line}`;
  }
  return JSON.stringify(evened(value, new Set([...MASKED, ...masked]))).replaceAll("\u00a0", " ");
}

function evened(value: unknown, masked: ReadonlySet<string>): unknown {
  if (Array.isArray(value)) return value.map((item) => evened(item, masked));
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => !ADDED.has(name));
  if (isRefusal(value)) return { code: value.code, message: value.message };
  return Object.fromEntries(
    fields.map(
      ([name, found]) => [name, masked.has(name) ? "masked" : evened(found, masked)] as const,
    ),
  );
}

/**
 * Removes `error` and the fields of older gateways from a stream's error. They must equal the other
 * fields.
 */
function isRefusal(value: object): value is { readonly code: number; readonly message: string } {
  const {
    code,
    message,
    error = message,
    grpc_code = code,
    http_code: _,
    ...rest
  } = value as Record<string, unknown>;
  return (
    typeof code === "number" &&
    typeof message === "string" &&
    error === message &&
    grpc_code === code &&
    Object.keys(rest).length === 0
  );
}
