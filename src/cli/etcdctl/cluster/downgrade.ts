/**
 * The commands `downgrade validate`, `downgrade enable` and `downgrade cancel`, with etcdctl's
 * output.
 */
import {
  DowngradeRequest_DowngradeAction,
  DowngradeResponse,
  MaintenanceDefinition,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import { badArguments, rejectArguments } from "../../io/failure.ts";
import { headerJson } from "../../print/responses/messages-json.ts";

const { VALIDATE, ENABLE, CANCEL } = DowngradeRequest_DowngradeAction;
const ACTIONS = { validate: VALIDATE, enable: ENABLE, cancel: CANCEL } as const;

export const downgradeValidate: Run<object> = (context, args) =>
  downgrade(context, "validate", targetVersionOf(args));

export const downgradeEnable: Run<object> = (context, args) =>
  downgrade(context, "enable", targetVersionOf(args));

export const downgradeCancel: Run<object> = (context, args) => {
  rejectArguments(args, "downgrade cancel command accepts no arguments");
  return downgrade(context, "cancel", "");
};

function targetVersionOf([target, ...more]: readonly string[]): string {
  if (target === undefined) {
    throw badArguments("TARGET_VERSION not provided");
  }
  if (more.length > 0) throw badArguments("too many arguments");
  if (target === "") throw badArguments("target version not provided");
  return target;
}

/** Sends one downgrade request, and prints the cluster version of the response. */
async function downgrade(
  { client, printer }: CommandContext,
  action: keyof typeof ACTIONS,
  target: string,
): Promise<void> {
  const request = { action: ACTIONS[action], version: target };
  const response = await client.call(
    MaintenanceDefinition,
    MaintenanceDefinition.methods.downgrade,
    request,
  );
  const { header, version } = response;
  printer.show({
    header,
    simple: `Downgrade ${action} success, cluster version ${version}\n`,
    fields: undefined,
    json: {
      fields: [
        ["header", headerJson(header)],
        ["version", version],
      ],
    },
    protobuf: DowngradeResponse.encode(response).finish(),
  });
}
