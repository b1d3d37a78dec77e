// The numbers of syslog's facilities. The daemon needs them too, for the journal of systemd.

const FACILITIES = [
  "kern",
  "user",
  "mail",
  "daemon",
  "auth",
  "syslog",
  "lpr",
  "news",
  "uucp",
  "cron",
  "authpriv",
  "ftp",
] as const;
const FIRST_LOCAL = 16;

/** Returns a syslog facility as the C library counts it: its position times eight, or -1 for none. Clients use it to log where the daemon logs. */
export function facilityNumber(name: string | undefined): number {
  const local = /^local([0-7])$/.exec(name ?? "")?.[1];
  if (local !== undefined) return (FIRST_LOCAL + Number(local)) * 8;
  const position = FACILITIES.findIndex((facility) => facility === name);
  return position < 0 ? -1 : position * 8;
}
