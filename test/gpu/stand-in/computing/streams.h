/**
 * Streams that are as late as CUDA allows. Work is queued, and runs only when somebody waits for
 * it, on the thread that waits. So whoever reads a result without waiting gets old numbers.
 *
 * The opposite mistake, to overwrite what queued work has yet to read, shows if the writer runs
 * early. So now and then a stream runs at once. STAND_IN_SEED decides when.
 */
#pragma once

#include <functional>

#include "../machine.h"

/** A null pointer is the default stream. */
struct Stream;

void enqueue(Stream *stream, std::function<void()> work);
void finishStream(Stream *stream);
void finishAllStreams();
