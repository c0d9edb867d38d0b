internal import MartletModel

/// Evens out data sizes by swapping a large replica on one node for a small one on another.
///
/// Swaps leave the replica counts as they are, so the two balancers never undo each other. Each swap lowers
/// the sum of the squared sizes, and none happens between nodes within a fifth of the mean of each other.
struct ByteBalancer {
    /// Node pairs that one plan examines; the next plan continues.
    private static let attemptsMax = 256

    private let assignment: Assignment
    let sizes: [Int]
    private let candidates: [[Int]]
    private var totals: [Int]
    private let threshold: Int

    init(_ assignment: Assignment, bytes: [GroupID: Int], minBytes: Int) {
        self.assignment = assignment
        sizes = assignment.groups.map { bytes[$0.id] ?? 0 }
        candidates = assignment.balancedGroupsByNode()
        var totals = [Int](repeating: 0, count: assignment.holds.count)
        for (group, size) in zip(assignment.groups, sizes) {
            for node in group.nodes { totals[node] += size }
        }
        let available = assignment.availableNodes
        threshold = max(
            minBytes,
            available.reduce(0) { $0 + totals[$1] } / max(1, available.count) / 5
        )
        self.totals = totals
    }

    /// Returns the swapped groups, as pairs of indexes.
    mutating func run() -> [(large: Int, small: Int)] {
        var swaps: [(large: Int, small: Int)] = []
        var exhausted: Set<[Int]> = []
        for _ in 0..<Self.attemptsMax {
            guard let (heavy, light) = widestPair(besides: exhausted) else { break }
            guard let swap = bestSwap(from: heavy, to: light) else {
                exhausted.insert([heavy, light])
                continue
            }
            assignment.replace(heavy, with: light, in: swap.large, because: .byteBalance)
            assignment.replace(light, with: heavy, in: swap.small, because: .byteBalance)
            totals[heavy] -= sizes[swap.large] - sizes[swap.small]
            totals[light] += sizes[swap.large] - sizes[swap.small]
            swaps.append(swap)
        }
        return swaps
    }

    /// The net bytes that may go from one node to another without provoking a swap back.
    ///
    /// They either narrow the gap between the two, or leave all nodes well within the threshold.
    func toleratedShift(from source: Int, to target: Int) -> ClosedRange<Int> {
        let all = assignment.availableNodes.map { totals[$0] }
        let (least, most) = (all.min() ?? 0, all.max() ?? 0)
        let (from, to) = (totals[source], totals[target])
        let slack = (threshold / 4 * 3 - (most - least)) / 2
        let (low, high) = slack < 0 ? (min(from, to), max(from, to)) : (least - slack, most + slack)
        return max(from - high, low - to)...min(from - low, high - to)
    }

    private func widestPair(besides exhausted: Set<[Int]>) -> (heavy: Int, light: Int)? {
        let nodes = assignment.availableNodes.filter { assignment.room[$0] > 0 }
            .sorted { (totals[$0], $0) < (totals[$1], $1) }
        for heavy in nodes.reversed() {
            for light in nodes.prefix(while: { totals[heavy] - totals[$0] > threshold })
            where !exhausted.contains([heavy, light]) {
                return (heavy, light)
            }
        }
        return nil
    }

    /// The swap that comes closest to halving the gap, among those that are worth their copying.
    private func bestSwap(from heavy: Int, to light: Int) -> (large: Int, small: Int)? {
        guard let small = movable(from: light, to: heavy).min(by: { sizes[$0] < sizes[$1] }) else {
            return nil
        }
        let gap = totals[heavy] - totals[light]
        func gain(_ group: Int) -> Int { sizes[group] - sizes[small] }
        return movable(from: heavy, to: light)
            .filter { gain($0) > sizes[small] / 2 && gain($0) <= gap / 4 * 3 }
            .min { abs(gain($0) - gap / 2) < abs(gain($1) - gap / 2) }
            .map { ($0, small) }
    }

    private func movable(from source: Int, to target: Int) -> [Int] {
        candidates[source].filter { assignment.canMove($0, from: source, to: target) }
    }
}
