// An empty pid file reads as 0, and a signal for 0 or -1 reaches the test runner and whatever started it. Such a test fails instead.
const kill = process.kill.bind(process);

process.kill = (pid: number, signal?: string | number): true => {
  if (signal !== 0 && (pid === 0 || pid === -1))
    throw new Error(
      `A test sent ${signal ?? "SIGTERM"} to the process id ${pid}. Was a pid file still empty?`,
    );
  return kill(pid, signal);
};
