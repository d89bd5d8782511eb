/** Why a run may have no data for a panel, where several panels have the same reason. */
export const whyEmpty = {
  quality: 'None yet, or off (--quality-images)',
  checkpoints: 'No checkpoint yet',
  mirror: 'This run has no mirror (--mirror-to)',
  workers: 'No worker reports: it needs --metrics-port',
  gpus: 'No worker with a GPU reports',
  replicas: 'This run has no replicas',
} as const;
