/**
 * The base class of those request builders of `walnut/etcd3` that can be awaited like a promise, as
 * in `await client.get(key)`. Unlike a promise, a builder sends nothing until `then`, `catch` or
 * `finally` is called, and it makes its call again each time.
 */

export abstract class LazyCall<T> implements PromiseLike<T> {
  /** Makes the call, and passes its outcome to the handlers. */
  // oxlint-disable-next-line unicorn/no-thenable -- `await client.get("key")` is the interface
  then<R = T, V = never>(
    onFulfilled?: ((value: T) => R | PromiseLike<R>) | null,
    onRejected?: ((error: unknown) => V | PromiseLike<V>) | null,
  ): Promise<R | V> {
    return this.createPromise().then(onFulfilled, onRejected);
  }

  /** Makes the call, and passes its error to the handler. */
  catch<R>(onRejected: (error: unknown) => R | PromiseLike<R>): Promise<T | R> {
    return this.createPromise().catch(onRejected);
  }

  /** Makes the call, and calls `run` when the call has ended. */
  finally(run: () => void): Promise<T> {
    return this.createPromise().finally(run);
  }

  /** Makes the call that an `await` of the builder stands for. */
  protected abstract createPromise(): Promise<T>;
}
