# On top of training.yaml (--file deploy/compose/gpu.yaml): each worker has a GPU, which it sees as its first and only one.
services:
  coordinator:
    image: lockstep:cuda
    build: { context: ../docker, dockerfile: Containerfile, target: cuda }
  worker-0:
    image: lockstep:cuda
    build: { context: ../docker, dockerfile: Containerfile, target: cuda }
    command: [worker, --name, worker-0, --gpu, '0', --stop-timeout, '90']
    volumes: ['cuda-cache:/cuda-cache']
    deploy: { resources: { reservations: { devices: [{ driver: nvidia, device_ids: ['0'], capabilities: [gpu] }] } } }
  worker-1:
    image: lockstep:cuda
    build: { context: ../docker, dockerfile: Containerfile, target: cuda }
    command: [worker, --name, worker-1, --gpu, '0', --stop-timeout, '90']
    volumes: ['cuda-cache:/cuda-cache']
    deploy: { resources: { reservations: { devices: [{ driver: nvidia, device_ids: ['1'], capabilities: [gpu] }] } } }
volumes:
  cuda-cache: {}
