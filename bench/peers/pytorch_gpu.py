"""Times the training steps of gpu_steps.py on one GPU: eagerly, as a CUDA graph, with torch.compile, and with both, in TF32 and in float32.

Prints a line of JSON for each recipe, precision and form: the median, least and greatest milliseconds of a step and the seconds to the first one, or an error.

torch.compile takes minutes, so the work is spread over processes, one for each recipe and precision with it and one without. They warm up side by side, but
take turns on the GPU, since cuDNN and Triton choose their kernels by timing them. Then each is timed while all others sleep, because an eager step also needs
an idle CPU. The time to the first step leaves out the waits for a turn, but is longer than on an idle machine, and shorter once Inductor's cache is filled.
"""

import argparse
import fcntl
import itertools
import json
import math
import multiprocessing
import os
import signal
import statistics
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from multiprocessing.connection import Connection

STARTED = time.monotonic()

import torch

from gpu_steps import STEPS

PRECISIONS = ("tf32", "float32")
# For each process: its plain form, and that as a CUDA graph.
FORMS = {"eager": ("eager", "graph"), "compile": ("compile", "compile+graph")}
WARM_UP_STEPS, SAMPLES, SAMPLE_SECONDS = 3, 7, 0.05
# What the deadline keeps for timing each process, and the most that one may take.
USUAL_TIMING_SECONDS, LONGEST_TIMING_SECONDS = 2.5, 30


class Turn:
    """The right to use the GPU, as a lock on a file, which a killed process gives up too."""

    def __init__(self, path: str, synchronize: Callable[[], None]):
        self.file, self.synchronize = open(path), synchronize
        self.is_mine, self.waited_seconds = False, 0.0

    def take(self) -> None:
        began = time.monotonic()
        fcntl.flock(self.file, fcntl.LOCK_EX)
        self.is_mine, self.waited_seconds = True, self.waited_seconds + time.monotonic() - began

    def leave(self) -> None:
        if self.is_mine:
            self.synchronize()
            fcntl.flock(self.file, fcntl.LOCK_UN)
            self.is_mine = False

    @contextmanager
    def held(self) -> Iterator[None]:
        was_mine = self.is_mine
        self.take()
        try:
            yield
        finally:
            if not was_mine:
                self.leave()


def leave_while_compiling(turn: Turn) -> None:
    from torch._inductor.runtime.benchmarking import benchmarker

    torch._dynamo.on_compile_start(lambda *_: turn.leave())
    torch._dynamo.on_compile_end(lambda *_: turn.take())
    # Inductor also times products while it compiles, to decide on their padding.
    benchmarker.benchmark_gpu = turn.held()(benchmarker.benchmark_gpu)


def time_steps(run: Callable[[], object], synchronize: Callable[[], None]) -> dict[str, float]:
    def seconds_each(steps: int) -> float:
        synchronize()
        began = time.perf_counter()
        for _ in range(steps):
            run()
        synchronize()
        return (time.perf_counter() - began) / steps

    run()
    steps = math.ceil(SAMPLE_SECONDS / seconds_each(2))
    samples = [1000 * seconds_each(steps) for _ in range(SAMPLES)]
    return {"medianMs": round(statistics.median(samples), 3), "leastMs": round(min(samples), 3), "mostMs": round(max(samples), 3)}


def measure(options: argparse.Namespace, recipe: str, precision: str, way: str, lock_path: str, parent: Connection) -> None:
    """Warms up, says so, waits for the parent's word, and sends the figures of both forms."""
    device = torch.device(options.device)
    is_cuda = device.type == "cuda"
    synchronize = torch.cuda.synchronize if is_cuda else lambda: None
    torch.manual_seed(1)
    torch.backends.cuda.matmul.allow_tf32 = torch.backends.cudnn.allow_tf32 = precision == "tf32"
    torch.backends.cudnn.benchmark = True
    if is_cuda:
        # The default stream cannot be captured, and autograd remembers the stream on which it first saw a weight.
        torch.cuda.set_stream(torch.cuda.Stream())
    create, batch = STEPS[recipe]
    batch = options.batch or batch
    step, turn = create(batch, device), Turn(lock_path, synchronize)
    if way == "compile":
        step.compile(options.compile_mode)
        # The first turn is taken when the first loss has been compiled, which is before any kernel of the step runs.
        leave_while_compiling(turn)
    else:
        turn.take()
    step()
    synchronize()
    first_seconds = time.monotonic() - STARTED - turn.waited_seconds
    for _ in range(WARM_UP_STEPS):
        step()
    if is_cuda:
        torch.cuda.empty_cache()
    turn.leave()
    parent.send("warm")
    parent.recv()

    common = {"batch": batch, "parameters": sum(each.numel() for weights in step.weights for each in weights), "torch": torch.__version__}

    def send(times: dict[str, float], seconds: float, loss: torch.Tensor) -> None:
        if not loss.isfinite():
            raise ArithmeticError("the loss is not finite")
        parent.send({**times, "firstStepSeconds": round(seconds, 1), "loss": round(loss.item(), 4), **common})

    send(time_steps(step, synchronize), first_seconds, step())
    if not is_cuda:
        raise NotImplementedError("a CUDA graph needs --device cuda")
    began, graph = time.monotonic(), torch.cuda.CUDAGraph()
    with torch.cuda.graph(graph, stream=torch.cuda.current_stream()):
        loss = step()
    graph.replay()
    synchronize()
    first_seconds += time.monotonic() - began
    send(time_steps(graph.replay, synchronize), first_seconds, loss)


def work(options: argparse.Namespace, recipe: str, precision: str, way: str, lock_path: str, parent: Connection) -> None:
    # Inductor's pool of processes joins this group, and is killed with it.
    os.setsid()
    # Ends this process even if its parent has been killed.
    signal.alarm(math.ceil(options.seconds) + 1)
    # Standard output is for the parent's JSON.
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    try:
        measure(options, recipe, precision, way, lock_path, parent)
    except Exception as error:
        traceback.print_exc(limit=-6)
        parent.send({"error": f"{type(error).__name__}: {str(error)[:400]}"})
    os.killpg(0, signal.SIGKILL)


def kill(process: multiprocessing.Process) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.kill()
    process.join(5)


class Job:
    """A process of `work`, as its parent sees it."""

    def __init__(self, options: argparse.Namespace, recipe: str, precision: str, way: str, lock_path: str):
        context = multiprocessing.get_context("spawn")
        self.names, self.forms = {"recipe": recipe, "precision": precision}, list(FORMS[way])
        self.pipe, other_end = context.Pipe()
        self.process = context.Process(target=work, args=(options, recipe, precision, way, lock_path, other_end))
        self.process.start()
        other_end.close()

    def receive(self, deadline: float, activity: str) -> dict | str:
        try:
            return self.pipe.recv() if self.pipe.poll(max(0, deadline - time.monotonic())) else {"error": f"The time ran out while {activity}."}
        except (EOFError, OSError):
            self.process.join(1)
            return {"error": f"The process ended with {self.process.exitcode} while {activity}."}

    def report(self, result: dict) -> None:
        """Prints the result of the next form. An error holds for all that are left."""
        for _ in range(len(self.forms) if "error" in result else 1):
            print(json.dumps({**self.names, "form": self.forms.pop(0), **result}), flush=True)
        if not self.forms:
            kill(self.process)


def run_together(jobs: list[Job], deadline: float) -> None:
    warm_by = deadline - min(USUAL_TIMING_SECONDS * len(jobs), (deadline - time.monotonic()) / 2)
    for job in jobs:
        if (answer := job.receive(warm_by, "warming up")) != "warm":
            job.report(answer)
    for job in (each for each in jobs if each.forms):
        timed_by = min(deadline, time.monotonic() + LONGEST_TIMING_SECONDS)
        # The next answer tells of a process that has died.
        with suppress(OSError):
            job.pipe.send("go")
        while job.forms:
            job.report(job.receive(timed_by, "timing"))


def names_from(known: list[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if not set(text.split(",")) <= set(known):
            raise argparse.ArgumentTypeError(f"takes {', '.join(known)}, or several with commas")
        return text.split(",")

    return parse


def main() -> None:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser(description=__doc__)
    for flag, known in (("--recipes", list(STEPS)), ("--precisions", list(PRECISIONS)), ("--ways", list(FORMS))):
        parser.add_argument(flag, type=names_from(known), default=known, help=f"with commas [{','.join(known)}]")
    parser.add_argument("--seconds", type=float, default=420, help="for all of it, at most [420]")
    parser.add_argument("--jobs", type=int, default=2 * cores, help="processes side by side [two for each core]")
    parser.add_argument("--compile-mode", choices=["default", "max-autotune-no-cudagraphs"], default="default")
    parser.add_argument("--batch", type=int, help="[the recipe's on GPUs]")
    parser.add_argument("--device", choices=["cuda", "cpu"], default="cuda")
    options = parser.parse_args()
    # Few processes compile for long, so each may use more than its share of the cores.
    os.environ.setdefault("TORCHINDUCTOR_COMPILE_THREADS", str(max(1, cores // 4)))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    wanted = list(itertools.product(options.recipes, options.precisions, options.ways))
    try:
        with tempfile.NamedTemporaryFile() as lock:
            for first in range(0, len(wanted), options.jobs):
                run_together([Job(options, *each, lock.name) for each in wanted[first : first + options.jobs]], STARTED + options.seconds)
    finally:
        for process in multiprocessing.active_children():
            kill(process)


if __name__ == "__main__":
    main()
