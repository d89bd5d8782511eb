/** Advice on a run's options, by where its time goes. */
import { hostname } from 'node:os';
import type { Logger } from '@lockstep/shared';
import { createGpuAdvice } from '../../reporting/gpu-advice.ts';
import { createNetworkAdvice } from '../../reporting/network-advice.ts';
import type { Callback } from './callback.ts';

export function adviseOnGpus(log: Logger): Callback {
  return { onStart: ({ plan }) => createGpuAdvice(plan.run, log) };
}

export function adviseOnNetwork(log: Logger): Callback {
  return { onStart: ({ plan }) => createNetworkAdvice(plan, hostname(), log) };
}
