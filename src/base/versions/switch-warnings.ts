/**
 * Warnings about things that worked with etcd, but do not work after the switch to Walnut. A
 * member's log, `walnut doctor` and `walnut check switch` use the same codes.
 */

/**
 * The warnings by their codes, which are the values of the label `code` of the metric
 * `walnut_switch_warning`.
 */
export const SWITCH_WARNINGS = {
  "member-list-needs-login": {
    message:
      "a client of the JSON gateway was denied the member list, because it had not logged in",
    advice:
      "For Patroni with a password, set `use_proxies: true` in its section `etcd3`, list all members in `hosts`, and restart Patroni",
  },
  "v2-clients": {
    message: "a client has asked for the v2 API, which Walnut does not serve",
    advice: "Move such clients to the v3 API",
  },
  "v2-keys": {
    message: "the data directory has keys of the v2 API, which Walnut keeps but does not serve",
    advice:
      "`walnut check v2store --data-dir DIR` lists them. If a program still needs them, move it and its keys to the v3 API while etcd runs",
  },
  "setting-ignored": {
    message: "a setting has no effect",
    advice: "The beginning of the member's log names the setting, and what to use instead",
  },
  "force-flag-ignored": {
    message: "--force-new-cluster was ignored, because the previous start had it too",
    advice:
      "Remove it from the member's settings. To force a new cluster, first delete member/autopilot.json in its data directory",
  },
  "memory-too-small": {
    message: "the memory limit is too small, so the member may be killed under load",
    advice: "Raise it to the limit that the member's log suggests, and restart the member",
  },
} as const;

/** The code of such a warning. */
export type SwitchWarning = keyof typeof SWITCH_WARNINGS;
