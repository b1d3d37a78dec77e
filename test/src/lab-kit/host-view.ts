// The file system of a lab host: the machine's own, except for a few directories that belong to the host. Daemons run with the paths of a
// real machine (/etc/ha.d, /run, /var/log ...), and two hosts never share a file.
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export interface ViewFile {
  readonly path: string;
  readonly text: string;
  readonly mode?: number;
}

interface ViewOptions {
  /** The lab's directory; must not lie in a directory that the view replaces. */
  readonly labDir: string;
  readonly hostName: string;
  /** Absolute paths of directories that the host has for itself; they start empty. */
  readonly own: readonly string[];
  /** Absolute paths of files that the host has for itself; the caller writes them. */
  readonly ownFiles: readonly string[];
  /** Those of the `own` directories that also show the machine's files. */
  readonly inherit?: readonly string[];
}

/** The directories that a view replaces; the rest of the machine's file system stays visible. */
const COVERED = ["/etc", "/var", "/run"] as const;

const BOOT_ID = "/boot-id";

/** Written to a host, it makes programs there see that the machine has booted again. */
export function newBootId(): ViewFile {
  return { path: BOOT_ID, text: `${randomUUID()}\n` };
}

export class HostView {
  private readonly root: string;

  constructor(private readonly options: ViewOptions) {
    this.root = join(options.labDir, options.hostName);
    for (const covered of ["/etc", "/var"]) this.mirror(covered);
    for (const dir of ["/run/lock", ...options.own]) mkdirSync(this.outside(dir), { recursive: true });
    for (const dir of options.inherit ?? []) this.link(dir);
    this.write([newBootId()]);
  }

  /** Where the test finds the host's `path`. Only for paths in the host's own directories. */
  outside(path: string): string {
    return join(this.root, path);
  }

  /** Writes files of the host and creates their directories. */
  write(files: readonly ViewFile[]): void {
    for (const file of files) {
      const path = this.outside(file.path);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, file.text, { mode: file.mode ?? 0o644 });
    }
  }

  /** Shell commands that set up the view in the host's mount namespace. */
  mounts(): string {
    const lines = ["/etc", "/var"].flatMap((covered) => [
      `mkdir -p '${this.real(covered)}'`,
      `mount --rbind ${covered} '${this.real(covered)}'`,
      // Read-only: nothing that runs in the lab may change the machine's files.
      `mount -o remount,bind,ro '${this.real(covered)}'`,
    ]);
    for (const covered of COVERED) lines.push(`mount --bind '${this.outside(covered)}' ${covered}`);
    lines.push(`mount --bind '${this.outside(BOOT_ID)}' /proc/sys/kernel/random/boot_id`);
    // A new /sys shows this host's interfaces. Some containers refuse the mount; then programs see no interfaces in /sys.
    lines.push("mount -t sysfs -o ro none /sys 2>/dev/null || true");
    return lines.join("\n");
  }

  private real(path: string): string {
    return join(this.root, "real", path);
  }

  /** Fills a directory with links to the machine's files, but creates real directories on the way to those that the host owns. */
  private mirror(dir: string): void {
    mkdirSync(this.outside(dir), { recursive: true });
    if (!existsSync(dir)) return;
    for (const name of readdirSync(dir)) {
      const path = join(dir, name);
      if (this.options.own.includes(path) || this.options.ownFiles.includes(path)) continue;
      if (this.options.own.some((own) => own.startsWith(`${path}/`)) && statSync(path).isDirectory()) {
        this.mirror(path);
      } else {
        symlinkSync(this.real(path), this.outside(path));
      }
    }
  }

  private link(dir: string): void {
    if (!existsSync(dir)) return;
    for (const name of readdirSync(dir))
      symlinkSync(this.real(join(dir, name)), join(this.outside(dir), name));
  }
}
