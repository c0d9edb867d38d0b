internal import MartletController
internal import MartletModel

/// Keeps a permission that an interrupted `topic accept-loss` left behind from taking effect.
///
/// The command renews its permission while it runs, so only a renewal since the last attempt counts.
struct LossFence {
    /// The ranges that the last attempt found lost.
    var lost: [Range<Offset>] = []

    /// The permission that was set when that attempt ended.
    var permission: AcceptedLoss?

    /// A range is given up only as a whole, because its batches' boundaries are unknown.
    func allowsGivingUp(_ range: Range<Offset>, under current: AcceptedLoss) -> Bool {
        current != permission && lost.contains(range) && range.clamped(to: current.offsets) == range
    }
}
