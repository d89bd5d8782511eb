/** The operations that the lanes of a warp compute together. A warp barrier comes before each. */
#include "operations.h"

namespace ptx {
namespace {

enum Direction { up, down, butterfly, indexed };

/**
 * `from` has the value, the distance or the index, and the bounds of the lane's segment. Its last
 * row is written: whether the source lane was within these bounds.
 */
template <Direction direction>
void shuffle(const Warp &warp, const Step &step) {
  Row values, isInside;
  warp.forEachLane([&](int lane) {
    const int given = warp.rows[step.from[1]][lane] & 31, bounds = warp.rows[step.from[2]][lane];
    const int segmentMask = bounds >> 8 & 31, first = lane & segmentMask;
    const int bound = first | (bounds & 31 & ~segmentMask);
    const int sources[] = {lane - given, lane + given, lane ^ given,
                           first | (given & ~segmentMask)};
    const int source = sources[direction];
    isInside[lane] = direction == up ? source >= bound : source <= bound;
    values[lane] = warp.rows[step.from[0]][isInside[lane] ? source : lane];
  });
  warp.write(step.to, values);
  warp.write(step.from[3], isInside);
}

/** Makes an operation of a function of the lanes that vote yes, and of all lanes that vote. */
template <class Count>
Operation vote(Count) {
  return [](const Warp &warp, const Step &step) {
    const Lanes yes = warp.lanesWith(step.from[0]);
    warp.forEachLane([&](int lane) {
      const Lanes voters = warp.rows[step.from[1]][lane] & warp.active;
      warp.rows[step.to][lane] = Count()(yes & voters, voters);
    });
  };
}

void activeMask(const Warp &warp, const Step &step) {
  warp.forEachLane([&](int lane) { warp.rows[step.to][lane] = warp.active; });
}

}  // namespace

Operation acrossLanes(std::string_view name) {
  if (name == "shfl.up") return shuffle<up>;
  if (name == "shfl.down") return shuffle<down>;
  if (name == "shfl.bfly") return shuffle<butterfly>;
  if (name == "shfl.idx") return shuffle<indexed>;
  if (name == "vote.ballot") return vote([](Lanes yes, Lanes) { return yes; });
  if (name == "vote.any") return vote([](Lanes yes, Lanes) { return yes != 0; });
  if (name == "vote.all") return vote([](Lanes yes, Lanes voters) { return yes == voters; });
  return name == "activemask" ? activeMask : nullptr;
}

}  // namespace ptx
