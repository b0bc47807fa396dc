/** The values of the flags of `walnut doctor`. */
import type { BasisFlags } from "../../db/salvage-flags.ts";
import type { CheckName } from "../cluster/check-names.ts";

/** The flags for a running cluster. The parser adds the flags for the connection to this object. */
export interface ClusterFlags {
  readonly endpoints?: string;
  readonly skip?: readonly CheckName[];
  readonly all: boolean;
  readonly json: boolean;
}

/** All flags, including those for data directories. */
export interface DoctorFlags extends ClusterFlags, BasisFlags {
  readonly clusterDir?: string;
  readonly walDir?: string;
  readonly noSearch: boolean;
  readonly fix: boolean;
  readonly acceptLoss: boolean;
  /** Other copies of the database, from which a salvage fills its gaps. */
  readonly from?: readonly string[];
}
