/** The comparisons of `test/compat/` with etcd 3.6. */
import { compareWith } from "./answers-compared.js";

compareWith("3.6");
