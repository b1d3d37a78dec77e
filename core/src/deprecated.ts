// Types that release 1.0 has exported, and that the core does not use. They do not follow the daemon's own any more.

type TextOrFile = string | { readonly file: string };

/** @deprecated */
export interface AlertReceiver {
  readonly to:
    | {
        readonly kind: "program";
        readonly program: string;
        readonly recipient?: string;
        readonly variables: Readonly<Record<string, TextOrFile>>;
      }
    | { readonly kind: "webhook"; readonly url: TextOrFile }
    | { readonly kind: "mail"; readonly address: string };
  readonly on: readonly string[];
  readonly timeoutMs: number;
}

/** @deprecated */
export interface SyncRule {
  readonly group: string;
  readonly paths: readonly string[];
  readonly exclude: readonly string[];
  readonly copy: "auto" | "manual";
  readonly test?: readonly string[];
  readonly reload?: readonly string[];
}
