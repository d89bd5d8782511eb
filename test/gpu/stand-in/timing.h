/**
 * The time that the streams of a counting stand-in take, if its machine is timed. A stream is the
 * moment at which its work is done, and so is an event. Whoever waits for one waits until then.
 *
 * Kernels run one after the other, also those of different streams: each is taken to fill the GPU.
 * Copies run beside them.
 */
#pragma once

#include "machine.h"

namespace timing {

bool isTimed();

/** Queues a kernel, or a call of cuBLAS or cuDNN. `threads`: of a kernel of Lockstep's own. */
void queueKernel(Handle stream, size_t threads = 0);
void queueUpload(Handle stream, size_t bytes);
void queueDownload(Handle stream, size_t bytes);

void record(Handle event, Handle stream);
void queueWait(Handle stream, Handle event);
/** These take a stream or an event. */
bool isDone(Handle work);
void waitFor(Handle work);
void waitForAll();

}  // namespace timing
