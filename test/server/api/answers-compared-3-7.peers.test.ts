/** The comparisons that `answers-compared.ts` lists, with etcd 3.7. */
import { compareWith } from "./answers-compared.ts";

compareWith("3.7");
