/**
 * Keys and values that the page must show without harm: HTML, binary data, large values,
 * credentials.
 */
import { MemberServer } from "../../../host/member-server.ts";

/** Must not be in any view. */
export const CREDENTIAL = "do-not-show-this";
/** Runs in a page that takes text for HTML. */
export const HTML =
  '<script>document.title="broken"</script><img src=x onerror=\'document.title="broken"\'>';
const LARGE_BYTES = 1_000_000;

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Starts a member with client port, whose files are in `dataDir`. */
export function startMember(dataDir: string): Promise<MemberServer> {
  return MemberServer.start({ dataDir, unsafeNoFsync: true });
}

export async function put(
  { member }: MemberServer,
  key: string | Uint8Array,
  value: string | Uint8Array,
): Promise<void> {
  await member.writes.put({
    key: typeof key === "string" ? utf8(key) : key,
    value: typeof value === "string" ? utf8(value) : value,
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  });
}

async function remove({ member }: MemberServer, key: string): Promise<void> {
  await member.writes.deleteRange({ key: utf8(key), rangeEnd: new Uint8Array(0), prevKv: false });
}

/**
 * Writes keys of a Kubernetes cluster and of programs. `app/config` has three versions, `app/gone`
 * is deleted.
 */
export async function writeSampleKeys(walnut: MemberServer): Promise<void> {
  const color = (name: string): string => JSON.stringify({ color: name, size: 3 });
  await put(walnut, "app/config", color("green"));
  await put(walnut, "app/gone", "soon deleted");
  for (const [i, kind] of ["pods", "configmaps", "deployments", "events", "leases"].entries()) {
    for (let n = 0; n < 12; n++) {
      const name = `object-${n}`;
      await put(
        walnut,
        `/registry/${kind}/namespace-${n % 3}/${name}`,
        objectOf(kind, name, 40 * (i + 1) * (n + 1)),
      );
    }
  }
  await put(
    walnut,
    "/registry/secrets/default/token",
    JSON.stringify({
      kind: "Secret",
      apiVersion: "v1",
      metadata: { name: "token" },
      data: { token: CREDENTIAL },
    }),
  );
  await put(walnut, "app/config", color("blue"));
  await put(walnut, HTML, HTML);
  await put(walnut, Uint8Array.of(0xff, 0, 0x0a, 0x1b), Uint8Array.of(0, 1, 2, 255));
  await put(walnut, "large/one", "<b>large</b>\n".repeat(LARGE_BYTES / 13));
  await put(walnut, "large/one", "<i>large</i>\n".repeat(LARGE_BYTES / 13));
  await remove(walnut, "app/gone");
  await put(walnut, "app/config", JSON.stringify({ color: "blue", size: 4 }));
}

function objectOf(kind: string, name: string, padding: number): string {
  return JSON.stringify({
    kind: "ConfigMap",
    apiVersion: "v1",
    metadata: {
      name,
      labels: { kind },
      managedFields: [
        {
          manager: "kubectl",
          operation: "Apply",
          time: "2026-03-14T09:26:53Z",
          fieldsV1: { "f:data": { "f:text": {} } },
        },
      ],
    },
    data: { DB_PASSWORD: CREDENTIAL, text: "x".repeat(padding) },
  });
}
