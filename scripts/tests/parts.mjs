// The parts of the tests. Each is a project of vitest.config.ts, and a script `npm run test:PART`.

/**
 * @typedef {object} Part
 * @property {string} name
 * @property {"unit" | "simulated" | "lab" | "machine"} kind
 * @property {number} budget Processor seconds for its tests, without those tagged `soak`. A new test replaces an old one, or fits in.
 * @property {readonly string[]} files Patterns of its test files. A file belongs to the first part that matches it.
 * @property {readonly string[]} needs Shell commands that install and build what it needs, after `BUILD`.
 * @property {readonly string[]} [soakNeeds] The same for its tests that are tagged `soak`.
 */

export const BUILD = "node scripts/setup.mjs --quiet";
export const PROGRAMS = `${BUILD} --no-build --interop`;
export const COMPARISON = `${BUILD} --no-build --comparison`;
const DATABASES = `${BUILD} --no-build --databases`;
const TARBALL = "node scripts/package.mjs";
const LAST_RELEASE = "node test/dist/released/build.js";
const conda = (name) => `node scripts/conda-${name}.mjs`;
const packaged = (formats) =>
  `node scripts/package-linux.mjs ${formats} --runtime "$(node scripts/node-runtime.mjs)"`;

const SOURCES = "{core,sdk,witness,sim,daemon,test,plugins/*}/src/**";
const labsIn = (folders) => [`test/src/${folders}/**/*.lab.test.ts`];

/** @type {readonly Part[]} */
export const PARTS = [
  {
    name: "machines",
    kind: "machine",
    budget: 350,
    files: ["test/src/machines/*.test.ts"],
    needs: [PROGRAMS, "scripts/prepare-machines.sh"],
  },
  {
    name: "systemd",
    kind: "machine",
    budget: 450,
    files: ["test/src/systemd/*.test.ts"],
    needs: [
      "scripts/prepare-systemd.sh",
      packaged("deb"),
      "scripts/install-on-disks.sh",
      `${LAST_RELEASE} deb`,
    ],
    soakNeeds: [TARBALL, packaged("rpm archive")],
  },
  {
    name: "databases",
    kind: "lab",
    budget: 400,
    files: labsIn("databases"),
    needs: [DATABASES],
    soakNeeds: ["postgresql", "seaweedfs", "moto"].map(conda),
  },
  { name: "released", kind: "lab", budget: 200, files: labsIn("released"), needs: [PROGRAMS, LAST_RELEASE] },
  { name: "interop", kind: "lab", budget: 300, files: labsIn("{interop,placement}"), needs: [PROGRAMS] },
  { name: "hosts", kind: "lab", budget: 150, files: labsIn("hosts"), needs: [PROGRAMS, TARBALL] },
  { name: "clouds", kind: "lab", budget: 100, files: labsIn("clouds"), needs: [PROGRAMS, conda("moto")] },
  { name: "safety", kind: "lab", budget: 100, files: labsIn("lab/safety"), needs: [PROGRAMS] },
  {
    name: "lab",
    kind: "lab",
    budget: 700,
    files: labsIn("{lab,lab-kit,gate,plugins}"),
    needs: [COMPARISON, DATABASES, conda("seaweedfs"), TARBALL, packaged("deb")],
  },
  { name: "real", kind: "lab", budget: 200, files: [`${SOURCES}/*.lab.test.ts`], needs: [PROGRAMS] },
  {
    name: "lives",
    kind: "simulated",
    budget: 200,
    files: [`${SOURCES}/{lives,found}.long.sim.test.ts`],
    needs: [],
  },
  { name: "long", kind: "simulated", budget: 860, files: [`${SOURCES}/*.long.sim.test.ts`], needs: [] },
  { name: "simulated", kind: "simulated", budget: 60, files: [`${SOURCES}/*.sim.test.ts`], needs: [] },
  { name: "long-unit", kind: "unit", budget: 90, files: [`${SOURCES}/*.long.test.ts`], needs: [] },
  { name: "unit", kind: "unit", budget: 140, files: [`${SOURCES}/*.test.ts`], needs: [] },
];

/** The labs of `npm test`, by a part of their paths. They need only `PROGRAMS`. */
export const GATE_LABS = ["/gate/", "/account.", "/surface."];

/** @type {(part: Part) => { include: string[], exclude: string[] }} */
export const patternsOf = (part) => ({
  include: [...part.files],
  exclude: PARTS.slice(0, PARTS.indexOf(part)).flatMap(({ files }) => files),
});

/** Such a part has no real timers, so its tests can wait for the processor. @type {(part: Part) => boolean} */
export const computes = ({ kind }) => kind === "unit" || kind === "simulated";
