// Checks the passwords of HTTP's basic authentication against bcrypt hashes.
import { createHash } from "node:crypto";
import { Mutex } from "@systole/core/ports";
import { compare } from "bcryptjs";

/** Checks that wait for their turn, because each takes about a tenth of a second. Further requests are refused. */
const MAX_WAITING = 32;
const MAX_REMEMBERED = 100;
/** The hash of a random password. It makes a check of an unknown name take as long as that of a known one. */
const NOBODY = "$2b$10$qtrI9wRVW0OZn6LSy6juHOPdjBGyNlb2kDDKOudG3PbSuxXvJ22My";

export type Admission = { readonly user: string } | "refused" | "busy";

export class Passwords {
  /** Digests of credentials that were right, with the hash that they matched. */
  readonly #right = new Map<string, string>();
  readonly #checks = new Mutex();
  #waiting = 0;

  /** `header`: what the client has sent as `Authorization`. */
  async check(header: string | undefined, users: ReadonlyMap<string, string>): Promise<Admission> {
    const sent = /^Basic +([A-Za-z0-9+/]+=*) *$/i.exec(header ?? "")?.[1];
    if (sent === undefined) return "refused";
    const [, name = "", password = ""] =
      /^([^:]*):([^]*)$/.exec(Buffer.from(sent, "base64").toString("utf8")) ?? [];
    const hash = users.get(name);
    const digest = createHash("sha256").update(sent).digest("hex");
    if (hash !== undefined && this.#right.get(digest) === hash) return { user: name };
    if (this.#waiting >= MAX_WAITING) return "busy";
    // bcryptjs does not know `$2x$`, which differs from `$2a$` only for passwords that are not ASCII.
    const known = (hash ?? NOBODY).replace(/^\$2x/, "$2a");
    if (!(await this.#inTurn(() => compare(password, known))) || hash === undefined) return "refused";
    if (this.#right.size >= MAX_REMEMBERED) this.#right.clear();
    this.#right.set(digest, hash);
    return { user: name };
  }

  #inTurn(check: () => Promise<boolean>): Promise<boolean> {
    this.#waiting += 1;
    return this.#checks.run(check).finally(() => (this.#waiting -= 1));
  }
}
