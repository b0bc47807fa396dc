/**
 * Returns the line that `walnut auth import` prints for one planned change, in the notation of the
 * imported file. Different steps must have different texts, because the plan's fingerprint is a
 * hash of these lines.
 */
import type { Step } from "./plan-steps.ts";
import { permissionText, scalarText } from "./write-file.ts";

export function stepText(step: Step): string {
  switch (step.kind) {
    case "create user":
      return `create  user ${scalarText(step.user)}  without a password`;
    case "delete user":
      return `delete  user ${scalarText(step.user)}`;
    case "create role":
      return `create  role ${scalarText(step.role)}`;
    case "delete role":
      return `delete  role ${scalarText(step.role)}`;
    case "grant role":
      return `grant   user ${scalarText(step.user)}  role ${scalarText(step.role)}`;
    case "revoke role":
      return `revoke  user ${scalarText(step.user)}  role ${scalarText(step.role)}`;
    case "grant permission":
      return `grant   role ${scalarText(step.role)}  ${permissionText(step.permission)}`;
    case "revoke permission":
      return `revoke  role ${scalarText(step.role)}  ${permissionText(step.permission)}`;
    case "reduce permission":
      return `reduce  role ${scalarText(step.role)}  from readwrite to ${permissionText(step.permission)}`;
  }
}
