// Builds the last release before the tests that need it, so that its compiler delays no lab. With `deb`, builds its Debian package.
import { releasedDebianPackage, releasedLauncher } from "./released-program.js";

await (process.argv[2] === "deb" ? releasedDebianPackage : releasedLauncher)("1.2.0");
