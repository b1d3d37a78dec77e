// A simulated service, such as nginx. It reads the files in /etc/NAME, refuses one with the word `broken`, and listens on a port.
// Only a start finds `fault=refuses`, `fault=ends`, `fault=silent` and `fault=slow` and `loopback`. A reload also finds `port=N`. SIGUSR1 closes the port.
// With `fault=nowhere` the files of nginx name no port.
import type { BlockingFiles } from "@systole/core/files";
import type { Program } from "./process.js";

const START_MS = 30;

export function filesBelow(files: BlockingFiles, path: string): readonly string[] {
  if (!files.exists(path)) return [];
  return files.info(path).isDirectory()
    ? files.list(path).flatMap((name) => filesBelow(files, `${path}/${name}`))
    : [path];
}

export function textBelow(files: BlockingFiles, folder: string): string {
  return filesBelow(files, folder)
    .map((path) => files.text(path))
    .join("");
}

export function configurationProblem(files: BlockingFiles, folder: string): string | undefined {
  const path = filesBelow(files, folder).find((one) => files.text(one).includes("broken"));
  return path && `unknown directive "broken" in ${path}`;
}

export function listensIn(text: string): readonly string[] {
  return text.includes("fault=nowhere") ? [] : [text.includes("loopback") ? "127.0.0.1:80" : "80"];
}

/** While it runs, /run/NAME.loaded has the text of the files that it has loaded. SIGHUP loads them again. */
export function serviceProgram(name: string, usualPort: number): Program {
  return async (process) => {
    const { calls, host, pid } = process;
    const load = (): boolean => {
      if (configurationProblem(calls, `/etc/${name}`) !== undefined) return false;
      calls.write(`/run/${name}.loaded`, textBelow(calls, `/etc/${name}`));
      return true;
    };
    await process.sleep(START_MS);
    const text = textBelow(calls, `/etc/${name}`);
    const fault = /fault=(\w+)/.exec(text)?.[1];
    const wantedPort = (): number =>
      Number(/port=(\d+)/.exec(textBelow(calls, `/etc/${name}`))?.[1] ?? usualPort);
    if (fault === "refuses" || !load()) return 1;
    process.own(() => calls.remove(`/run/${name}.loaded`));
    if (fault !== undefined) {
      host.systemd.notify(process, "READY=1");
      await process.sleep({ ends: 1000, slow: 200_000 }[fault] ?? 1e9);
      if (fault === "ends") return 1;
    }
    const listen = async (port: number) => {
      const open = await process.ports.sockets.listen({ port }, (socket) =>
        socket.on("error", () => undefined).resume(),
      );
      const line = `0: ${text.includes("loopback") ? "0100007F" : "00000000"}:${port.toString(16)} 00000000:0000 0A 0:0 0:0 0 0 0 ${pid}\n`;
      calls.write("/proc/net/tcp", line, { how: "append" });
      const unlist = (): void => calls.write("/proc/net/tcp", calls.text("/proc/net/tcp").replace(line, ""));
      process.own(unlist);
      return { port, close: () => (unlist(), void open.close()) };
    };
    let listening = await listen(wantedPort());
    calls.link("symbolic", `socket:[${pid}]`, `/proc/${pid}/fd/3`);
    process.handlers.on("SIGHUP", async () => {
      if (!load() || wantedPort() === listening.port) return;
      listening.close();
      listening = await listen(wantedPort());
    });
    process.handlers.on("SIGUSR1", () => listening.close());
    host.systemd.notify(process, "READY=1");
    return new Promise(() => undefined);
  };
}
