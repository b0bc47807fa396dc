/** The commands `alarm list` and `alarm disarm`, with etcdctl's output. */
import {
  type AlarmMember,
  AlarmRequest,
  AlarmRequest_AlarmAction,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Run } from "../../command/command.ts";
import { rejectArguments } from "../../io/failure.ts";

export const alarmList: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "alarm list command accepts no arguments");
  printer.alarm(await client.alarm(AlarmRequest.create()));
};

/** Lists all alarms, clears each of them, and prints the cleared alarms, as etcd's client does. */
export const alarmDisarm: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "alarm disarm command accepts no arguments");
  const { alarms: activeAlarms } = await client.alarm(AlarmRequest.create());

  const clearedAlarms: AlarmMember[] = [];
  for (const { memberID, alarm } of activeAlarms) {
    const response = await client.alarm({
      action: AlarmRequest_AlarmAction.DEACTIVATE,
      memberID,
      alarm,
    });
    clearedAlarms.push(...response.alarms);
  }
  printer.alarm({ header: undefined, alarms: clearedAlarms });
};
