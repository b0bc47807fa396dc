/**
 * Finds out whether a SIGTERM was sent to this process alone, or to its children, too.
 *
 * systemd, `timeout` and `kill -- -GROUP` signal the job themselves. If `lock` passed that signal
 * on, the job would get two, and many programs abandon their clean-up at the second signal. Node
 * does not show where a signal was aimed. So `lock` starts an idle child beside the job, the
 * _witness_. If the witness dies of SIGTERM, the job has received the signal, too.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";

/** How long to wait for the sender to reach the other processes, and for the witness to end. */
const SHARED_SIGNAL_WAIT_MS = 250;

export class SignalWitness {
  readonly #process: ChildProcess;
  /**
   * Whether the witness has already shown a shared signal. It can die only once, so it says nothing
   * about later signals.
   */
  #isSpent = false;

  constructor() {
    // `cat` waits for its input, so it ends with this process even after a kill.
    this.#process = spawn("cat", { stdio: ["pipe", "ignore", "ignore"] });
    // On a system without `cat`, each signal counts as sent to this process alone.
    this.#process.on("error", () => undefined);
  }

  /** Call this after a SIGTERM. Resolves to whether the children have received that signal, too. */
  async wasSignalShared(): Promise<boolean> {
    // This check comes before the wait, because `timeout` sends two signals at once. Both calls
    // then pass it, and both find that their signal was shared.
    if (this.#isSpent) return false;
    await pause(SHARED_SIGNAL_WAIT_MS);
    this.#isSpent = this.#process.signalCode === "SIGTERM";
    return this.#isSpent;
  }

  /** Ends the witness when the job is over. */
  dismiss(): void {
    this.#process.kill("SIGKILL");
  }
}
