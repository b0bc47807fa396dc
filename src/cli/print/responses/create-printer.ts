/** Selects the printer for the format that `--write-out` names. */
import type { CommandIo } from "../../io/command-io.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { FieldsPrinter } from "./fields-printer.ts";
import { JsonPrinter } from "./json-printer.ts";
import type { Printer, PrinterOptions } from "./printer.ts";
import { ProtobufPrinter } from "./protobuf-printer.ts";
import { SimplePrinter } from "./simple-printer.ts";
import { TablePrinter } from "./table-printer.ts";

/**
 * Creates the printer for a format, like etcdctl's `NewPrinter`.
 *
 * @throws CommandFailure for an unknown format
 */
export function createPrinter(options: PrinterOptions, io: CommandIo): Printer {
  switch (options.writeOut) {
    case "simple":
      return new SimplePrinter(options, io);
    case "fields":
      return new FieldsPrinter(options, io);
    case "json":
      return new JsonPrinter(options, io);
    case "protobuf":
      return new ProtobufPrinter(options, io);
    case "table":
      return new TablePrinter(options, io);
    default:
      throw new CommandFailure(ExitCode.badFeature, "unsupported output format");
  }
}
