/** The errors with which reading a request's body can fail. `BodyFault` is for invalid data. */

/** The body is larger than the server's limit. */
export class BodyTooLarge extends Error {
  override readonly name = "BodyTooLarge";

  constructor(bytesMax: number) {
    super(`the body is larger than ${bytesMax} bytes`);
  }
}

/** The client stopped sending in the middle of a body. */
export class BodyStalled extends Error {
  override readonly name = "BodyStalled";

  constructor(silenceMs: number) {
    super(`the body was not continued within ${silenceMs} ms`);
  }
}
