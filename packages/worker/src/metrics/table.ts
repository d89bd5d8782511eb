/**
 * Every metric of a worker's own process, in one table: the registry and docs/reference/metrics.md
 * are made from it.
 *
 * What a worker does in a run is measured by the coordinator as well (`lockstep_worker_*{worker}`);
 * here is what only the process knows. No label says which worker it is: the coordinator's /sd
 * gives the label `worker` to all that is scraped from it.
 */
import { counter, gauge, type MetricTable, tasks } from '@lockstep/shared';

/** The parts of a worker's time. They add up to the time since its first WORK message. */
export const loopParts = ['load', 'compute', 'exchange', 'serialise', 'send', 'idle'] as const;
export type LoopPart = (typeof loopParts)[number];

export const metricTable = {
  processInfo: gauge(
    'lockstep_process_info',
    "Always 1. The worker's version of Lockstep, the protocol it speaks, and what it computes with.",
    { version: 'open', protocol: 'open', backend: 'open', device: 'open' },
  ),
  connected: gauge(
    'lockstep_connected',
    'Whether (1 or 0) the worker has a connection to its coordinator.',
  ),
  results: counter('lockstep_results_total', 'Answers sent, by what was asked for.', {
    task: tasks,
  }),
  loopTime: counter(
    'lockstep_loop_seconds_total',
    "Where the worker's time goes: load (taking over weights), compute (forward and backward), exchange (the all-reduce among replicas, with the wait for them), serialise, send, idle (no WORK was here). The parts add up to the time since its first WORK.",
    { part: loopParts },
  ),
  copiedBytes: counter(
    'lockstep_device_copied_bytes_total',
    'Bytes that gradients took to the GPU (weights that had changed, and samples) and from it (the gradients), on an NVIDIA GPU; 0 elsewhere. One answer of the task gradient (lockstep_results_total) is one phase of a step.',
    { direction: ['to', 'from'] },
  ),
  gpuInfo: gauge(
    'lockstep_gpu_info',
    'Always 1. A GPU that the worker may use; gpu is its UUID. Absent without nvidia-smi, as are all metrics of GPUs.',
    { gpu: 'open', name: 'open' },
  ),
  gpuUtilization: gauge(
    'lockstep_gpu_utilization_ratio',
    'Share of the last sample period in which the GPU was busy, from 0 to 1.',
    {
      gpu: 'open',
    },
  ),
  gpuMemoryUsed: gauge(
    'lockstep_gpu_memory_used_bytes',
    'Memory of the GPU in use, by all processes.',
    { gpu: 'open' },
  ),
  gpuMemorySize: gauge('lockstep_gpu_memory_size_bytes', 'Memory of the GPU.', { gpu: 'open' }),
  gpuTemperature: gauge('lockstep_gpu_temperature_celsius', 'Temperature of the GPU.', {
    gpu: 'open',
  }),
} satisfies MetricTable;
