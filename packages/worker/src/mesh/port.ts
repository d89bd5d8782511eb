import type { Run } from '../core/events.ts';
import type { Mesh } from './mesh.ts';

/** Holds a worker's mesh: opens it when a run first needs it, and anew at a new address. */
export function createMeshPort(openMesh: (run: Run) => Promise<Mesh>) {
  let mesh: Mesh | undefined;
  let isClosed = false;
  return {
    mesh: (): Mesh | undefined => mesh,
    async open(run: Run): Promise<Mesh> {
      if (mesh !== undefined && !(await mesh.hasMoved())) return mesh;
      await mesh?.close();
      mesh = await openMesh(run);
      // The worker may have ended while its networks were built.
      if (isClosed) await mesh.close();
      return mesh;
    },
    async close(): Promise<void> {
      isClosed = true;
      await mesh?.close();
    },
  };
}
