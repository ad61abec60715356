/**
 * The worker thread that compares passwords with bcrypt hashes, so that logins never delay
 * messages. It answers each `BcryptJob` with one `BcryptAnswer`.
 */
import { parentPort } from "node:worker_threads";
import { compareHash } from "./bcrypt-compare.ts";

export interface BcryptJob {
  readonly id: number;
  readonly plain: string;
  readonly hash: string;
}

export interface BcryptAnswer {
  readonly id: number;
  readonly ok: boolean;
}

parentPort?.on("message", ({ id, plain, hash }: BcryptJob) => {
  void compareHash(plain, hash).then((ok) => {
    parentPort?.postMessage({ id, ok } satisfies BcryptAnswer);
  });
});
