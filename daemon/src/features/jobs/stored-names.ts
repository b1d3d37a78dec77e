// Names in the state directory. A job that has ended has another name, so that a starting daemon loads no code for it.
export const STORED = {
  openJob: "job",
  endedJob: "last-job",
  plannedDrill: "planned-drill",
  signOfLife: "drill-sign-of-life",
} as const;
