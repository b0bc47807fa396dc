/** Converts the option `autopilot` to the settings that autopilot runs with. */
import {
  AUTOPILOT_PARTS,
  type AutopilotSettings,
  LEADER_PRIORITY_DEFAULT,
} from "../autopilot/settings.ts";
import { throwInvalidOptions } from "./invalid-options.ts";
import type { AutopilotOptions, ServerOptions } from "./options.ts";
import { checkPeerPort, checksPeerCertificates } from "./ports/peer-port.ts";

/**
 * Fills in the defaults, and checks that autopilot has a peer port if it needs to reach other
 * members.
 *
 * @throws MemberError `OPTIONS_INVALID`, TlsError `TLS_INVALID`
 */
export function autopilotSettingsOf(
  autopilot: AutopilotOptions,
  options: ServerOptions,
): AutopilotSettings {
  const {
    parts = AUTOPILOT_PARTS,
    leaderPriority = LEADER_PRIORITY_DEFAULT,
    membersFile,
    rootPasswordFile,
  } = autopilot;
  const { listenPeerUrls = [], peerTls, member } = options;

  checkPeerPort({ listenPeerUrls, peerTls });
  const mayHavePeers = membersFile !== undefined || (member?.initialCluster?.size ?? 1) > 1;
  if (mayHavePeers && listenPeerUrls.length === 0) {
    throwInvalidOptions(
      "autopilot cannot reach the other members of the list without a peer port: set --listen-peer-urls (listenPeerUrls)",
    );
  }

  return {
    parts,
    leaderPriority,
    membersFile,
    rootPasswordFile,
    checksPeerCertificates: checksPeerCertificates({ listenPeerUrls, peerTls }),
  };
}
