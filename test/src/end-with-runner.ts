// Ends a worker of vitest when its runner is gone. Open labs and machines would keep it alive; they end with it.
if (!process.listeners("disconnect").some(({ name }) => name === "endWithRunner"))
  process.once("disconnect", function endWithRunner(): void {
    process.exit(130);
  });
