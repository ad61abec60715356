/**
 * Times out requests that wait in a busy hub's queue. A request's timeout starts again whenever an
 * earlier request is answered. Answers to later ones do not count, so a lost request fails in time.
 */

/** No progress extends a request's timeout beyond this. */
export const MAX_QUEUE_TIME = 600_000;

export class AnswerDeadlines {
  /** In ascending order of both fields. */
  #answers: { readonly request: number; readonly at: number }[] = [];
  #requests = 0;
  #open = 0;

  /** Settles as `answer` does, or rejects with the result of `late`, which gets the time of the last progress. */
  async watch<T>(answer: Promise<T>, timeout: number, late: (at: number) => Error): Promise<T> {
    const request = ++this.#requests;
    let timer: NodeJS.Timeout | undefined;
    const { promise: expiry, reject } = Promise.withResolvers<never>();
    const check = (): void => {
      const at = this.#answers.findLast((one) => one.request < request)?.at ?? -Infinity;
      const left = at + timeout - performance.now();
      if (left > 0) wait(left);
      else reject(late(at));
    };
    // This process may have been the busy one, so a second timer lets it read its input first.
    const wait = (time: number): void => {
      timer = setTimeout(() => (timer = setTimeout(check, 1)), time);
    };
    wait(timeout);
    this.#open++;
    try {
      const result = await Promise.race([answer, expiry]);
      this.#answered(request, performance.now());
      return result;
    } finally {
      clearTimeout(timer);
      if (--this.#open === 0) this.#answers = [];
    }
  }

  #answered(request: number, at: number): void {
    const answers = this.#answers;
    while ((answers.at(-1)?.request ?? 0) > request) answers.pop();
    while ((answers[0]?.at ?? at) < at - MAX_QUEUE_TIME) answers.shift();
    answers.push({ request, at });
  }
}
