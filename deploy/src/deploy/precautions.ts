/** The texts with which both deployment routes report an operator's precautions, which a deployment keeps. */

export const describeKeptPause = (id: string, resumeCommand?: string): string =>
  `The subscription ${id} stays paused. ${resumeCommand ? `To resume it, run:\n  ${resumeCommand}` : 'The deployment prints the command that resumes it.'}`;

export const describeKeptRetention = (
  project: string,
  id: string,
  keptSeconds: number,
  plannedSeconds: number,
): string =>
  `The subscription ${id} keeps its raised retention of ${keptSeconds}s. Once its backlog has drained, run:\n  gcloud pubsub subscriptions update ${id} --message-retention-duration=${plannedSeconds}s --project=${project}`;
