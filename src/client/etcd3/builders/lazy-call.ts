/** A builder that can be awaited: its call is made then. */

export abstract class LazyCall<T> implements PromiseLike<T> {
  /** Makes the call. */
  // oxlint-disable-next-line unicorn/no-thenable -- `await client.get("key")` is the interface
  then<R = T, V = never>(
    onFulfilled?: ((value: T) => R | PromiseLike<R>) | null,
    onRejected?: ((error: unknown) => V | PromiseLike<V>) | null,
  ): Promise<R | V> {
    return this.createPromise().then(onFulfilled, onRejected);
  }

  /** Makes the call. */
  catch<R>(onRejected: (error: unknown) => R | PromiseLike<R>): Promise<T | R> {
    return this.createPromise().catch(onRejected);
  }

  /** Makes the call; `run` is run when it has ended. */
  finally(run: () => void): Promise<T> {
    return this.createPromise().finally(run);
  }

  protected abstract createPromise(): Promise<T>;
}
