/** Helpers with which the commands `auth`, `user` and `role` format their responses for the printer. */
import type { BinaryWriter } from "../../../base/proto/binary.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import type { GoJson } from "../../print/responses/go-json.ts";
import { headerJson } from "../../print/responses/messages-json.ts";
import type { FormattedResponse } from "../../print/responses/printer.ts";

interface ResponseWithHeader {
  readonly header: ResponseHeader | undefined;
}

/** The definition of a gRPC method, which can encode the method's response. */
interface Method<Response> {
  readonly responseType: { encode(message: Response): BinaryWriter };
}

/** Returns the parts of a formatted response that are made in the same way for all commands. */
export function headerAndProtobuf<Response extends ResponseWithHeader>(
  method: Method<Response>,
  response: Response,
): Pick<FormattedResponse, "header" | "protobuf"> {
  return { header: response.header, protobuf: method.responseType.encode(response).finish() };
}

/** Formats a response that contains only a header. `simple` is the text that confirms the change. */
export function headerOnlyResponse<Response extends ResponseWithHeader>(
  method: Method<Response>,
  response: Response,
  simple: string,
): FormattedResponse {
  return {
    ...headerAndProtobuf(method, response),
    simple,
    fields: [],
    json: responseJson(response.header),
  };
}

/** Describes a response for the format `json`: its header, followed by its other fields. */
export function responseJson(
  header: ResponseHeader | undefined,
  ...fields: (readonly [name: string, value: GoJson])[]
): GoJson {
  return { fields: [["header", headerJson(header)], ...fields] };
}
