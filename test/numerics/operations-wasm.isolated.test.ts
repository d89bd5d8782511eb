import { operationProperties } from './operation-properties.ts';

await operationProperties('wasm', { required: true });
