/// Finds a maximum matching by breadth-first augmenting paths, asking for edges only as needed.
struct BipartiteMatching {
    private var rightOfLeft: [Int?]
    private var leftOfRight: [Int?]

    init(leftCount: Int, rightCount: Int) {
        rightOfLeft = Array(repeating: nil, count: leftCount)
        leftOfRight = Array(repeating: nil, count: rightCount)
    }

    /// Returns the left vertices that stay unmatched; `hasEdge` returns nil to abandon the search.
    mutating func unmatchedLeft(hasEdge: (_ left: Int, _ right: Int) -> Bool?) -> [Int] {
        for start in rightOfLeft.indices {
            guard augment(from: start, hasEdge: hasEdge) else { break }
        }
        return rightOfLeft.indices.filter { rightOfLeft[$0] == nil }
    }

    private mutating func augment(from start: Int, hasEdge: (Int, Int) -> Bool?) -> Bool {
        var reachedFrom: [Int: Int] = [:]
        var queue: ArraySlice<Int> = [start]
        while let left = queue.popFirst() {
            for offset in leftOfRight.indices {
                // Branches usually keep their positions, so the same position is tried first.
                let right = (left + offset) % leftOfRight.count
                guard let isEdge = hasEdge(left, right) else { return false }
                guard isEdge, reachedFrom[right] == nil else { continue }
                reachedFrom[right] = left
                if let partner = leftOfRight[right] {
                    queue.append(partner)
                    continue
                }
                var next: Int? = right
                while let right = next, let left = reachedFrom[right] {
                    next = rightOfLeft[left]
                    (rightOfLeft[left], leftOfRight[right]) = (right, left)
                }
                return true
            }
        }
        return true
    }
}
