/** `downgrade validate`, `downgrade enable` and `downgrade cancel`, with etcdctl's messages. */
import { DowngradeRequest_DowngradeAction, DowngradeResponse, MaintenanceDefinition } from "../../base/proto/index.js";
import type { CommandContext, Run } from "../command-line/command-context.js";
import { CommandFailure, ExitCode } from "../command-line/failure.js";
import { headerJson } from "../print/messages-json.js";

const { VALIDATE, ENABLE, CANCEL } = DowngradeRequest_DowngradeAction;
const ACTIONS = { validate: VALIDATE, enable: ENABLE, cancel: CANCEL } as const;

/** `downgrade validate` */
export const downgradeValidate: Run<object> = (context, args) => downgrade(context, "validate", targetOf(args));

/** `downgrade enable` */
export const downgradeEnable: Run<object> = (context, args) => downgrade(context, "enable", targetOf(args));

/** `downgrade cancel` */
export const downgradeCancel: Run<object> = (context) => downgrade(context, "cancel", "");

function targetOf([target, ...more]: readonly string[]): string {
  if (target === undefined) throw new CommandFailure(ExitCode.badArguments, "TARGET_VERSION not provided");
  if (more.length > 0) throw new CommandFailure(ExitCode.badArguments, "too many arguments");
  if (target === "") throw new CommandFailure(ExitCode.badArguments, "target version not provided");
  return target;
}

async function downgrade(
  { client, printer }: CommandContext,
  action: keyof typeof ACTIONS,
  target: string,
): Promise<void> {
  const request = { action: ACTIONS[action], version: target };
  const response = await client.call(MaintenanceDefinition, MaintenanceDefinition.methods.downgrade, request);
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
