/** The commands `init`, `certificate` and `authority`. Their code is loaded when one of them runs. */
import { InvalidArgumentError, Option } from "commander";
import { parseTime } from "../../base/typed-values.js";
import { addClientFlags, withClientErrors } from "../connection/client-flags.js";
import { addCommand, type RegisterCommands } from "../command-line/offline-command.js";
import { rejectUrl } from "../command-line/path-flags.js";
import type { AuthorityFlags } from "./authority.js";
import type { CertificateFlags } from "./certificate.js";
import { PORTS, SECRETS } from "./layout.js";

const EXIT_FAILED = 1;
const ENDPOINTS = [
  "--endpoints <urls>",
  "comma-separated URLs of the cluster; by default those of --cluster-dir",
] as const;

export const registerClusterDir: RegisterCommands = (program, { exit }) => {
  const connecting = async (work: () => Promise<void>): Promise<void> =>
    exit(await withClientErrors(EXIT_FAILED, () => work().then(() => 0)));

  const init = addCommand(program, "init")
    .argument("<dir>", "the folder to write; it must be new or empty")
    .argument("<members...>", "NAME=HOST for each member, or NAME=HOST:CLIENT_PORT:PEER_PORT")
    .option("--backup-url <url>", "back the cluster up continuously, encrypted, to s3://bucket/prefix or file:///path");
  init.action(async (dir: string, members: string[], flags: { backupUrl?: string; emulate?: string }) => {
    rejectUrl(init, "<dir>", dir);
    await (await import("./init.js")).runInit(dir, members, flags);
  });

  const certificate = addCommand(program, "certificate")
    .argument("<name>", "the user, which is added if it does not exist; with --etcd-member, a member")
    .option("-o, --output <dir>", "the folder for ca.pem, cert.pem and key.pem; by default it has the name of the user")
    .option("--readwrite <prefix>", "let the user read and write the keys with this prefix; can be repeated", collect)
    .option("--read <prefix>", "let the user read the keys with this prefix; can be repeated", collect)
    .option(
      "--role <name>",
      "give the user an existing role, such as root for kube-apiserver; can be repeated",
      collect,
    )
    .option("--gateway", "for clients of the JSON gateway, such as Patroni, APISIX and curl: also write a password")
    .option("--valid-for <time>", "validity period of the certificate, such as 90d (default ten years)", parseLife)
    .option("--force", "replace the files in the output folder, to renew a certificate")
    .addOption(new Option("--secret <name>", "print a Kubernetes Secret instead of writing files").conflicts("output"))
    .addOption(
      new Option(
        "--etcd-member",
        "write the certificates and settings with which etcd can replace this member",
      ).conflicts(["read", "readwrite", "role", "gateway", "secret"]),
    )
    .option(...ENDPOINTS);
  addClientFlags(certificate).action((name: string, flags: CertificateFlags) =>
    connecting(async () => (await import("./certificate.js")).runCertificate(name, flags)),
  );

  const authority = addCommand(program, "authority");
  for (const step of ["add", "switch", "remove"] as const) {
    const command = addCommand(authority, step);
    if (step === "add")
      command
        .option("--all", "also replace the backup's key and root's password, as after a leak of the folder")
        .addOption(
          new Option("--only <what>", "replace only the authority of one port, the backup's key or root's password")
            .choices([...PORTS, ...SECRETS])
            .conflicts("all"),
        );
    else command.option("--force", "do not ask the members whether the step is safe");
    addClientFlags(command.option(...ENDPOINTS)).action((flags: AuthorityFlags) =>
      connecting(async () => (await import("./authority.js")).runAuthority(step, flags)),
    );
  }
};

function collect(text: string, before: readonly string[] = []): string[] {
  // A variable of the shell that is not set must not give away all keys.
  if (text === "") throw new InvalidArgumentError("It is empty. For all keys, use --role root.");
  return [...before, text];
}

function parseLife(text: string): number {
  const lifeMs = parseTime(text);
  if (lifeMs === undefined) throw new InvalidArgumentError("It must be a time such as 12h or 90d.");
  return lifeMs;
}
