/// The elements of a leaf, or the children of a branch, above which it is split.
private let widthMax = 64

/// A sequence in a B+ tree whose nodes know their sizes, so that any position takes logarithmic time.
///
/// All leaves have the same depth, and every node but the root is at least a quarter full.
struct RankTree<Element> {
    /// A leaf has only elements, and a branch only children.
    private var elements: [Element] = []
    private var children: [RankTree] = []
    private(set) var count = 0

    /// The memory of the nodes, without what the elements refer to.
    private(set) var byteCount = 0

    init() {}

    private init(elements: [Element] = [], children: [RankTree] = []) {
        self.elements = elements
        self.children = children
        measure()
    }

    subscript(rank: Int) -> Element {
        guard !children.isEmpty else { return elements[rank] }
        let (child, rest) = locate(rank)
        return children[child][rest]
    }

    subscript(ranks: Range<Int>) -> [Element] {
        var found: [Element] = []
        found.reserveCapacity(ranks.count)
        append(ranks, to: &found)
        return found
    }

    /// The number of elements that satisfy `precedes`, all of which must come before the others.
    func rank(after precedes: (Element) -> Bool) -> Int {
        var (lower, upper) = (0, width)
        while lower < upper {
            let middle = (lower + upper) / 2
            let first = children.isEmpty ? elements[middle] : children[middle][0]
            if precedes(first) { lower = middle + 1 } else { upper = middle }
        }
        guard !children.isEmpty, lower > 0 else { return lower }
        return (0..<lower - 1).reduce(children[lower - 1].rank(after: precedes)) {
            $0 + children[$1].count
        }
    }

    mutating func insert(_ element: Element, at rank: Int) {
        add(element, at: rank)
        if width > widthMax { self = RankTree(children: halves) }
    }

    @discardableResult
    mutating func remove(at rank: Int) -> Element {
        let element = take(at: rank)
        if children.count == 1 { self = children[0] }
        return element
    }

    private var width: Int { elements.count + children.count }

    private var halves: [RankTree] {
        [0..<width / 2, width / 2..<width].map {
            children.isEmpty
                ? RankTree(elements: Array(elements[$0])) : RankTree(children: Array(children[$0]))
        }
    }

    /// The child that holds a rank, and the rank within it; `count` is at the end of the last child.
    private func locate(_ rank: Int) -> (child: Int, rank: Int) {
        let lastStart = count - children[children.count - 1].count
        guard rank < lastStart else { return (children.count - 1, rank - lastStart) }
        var (child, rest) = (0, rank)
        while rest >= children[child].count {
            rest -= children[child].count
            child += 1
        }
        return (child, rest)
    }

    private func append(_ ranks: Range<Int>, to found: inout [Element]) {
        guard !children.isEmpty else { return found += elements[ranks] }
        var (child, start) = locate(ranks.lowerBound)
        let total = found.count + ranks.count
        while found.count < total {
            let end = min(children[child].count, start + total - found.count)
            children[child].append(start..<end, to: &found)
            (child, start) = (child + 1, 0)
        }
    }

    private mutating func add(_ element: Element, at rank: Int) {
        guard !children.isEmpty else {
            elements.insert(element, at: rank)
            return measure()
        }
        let (child, rest) = locate(rank)
        byteCount -= children[child].byteCount
        children[child].add(element, at: rest)
        (count, byteCount) = (count + 1, byteCount + children[child].byteCount)
        if children[child].width > widthMax { replace(child...child, by: children[child]) }
    }

    private mutating func take(at rank: Int) -> Element {
        guard !children.isEmpty else {
            count -= 1
            return elements.remove(at: rank)
        }
        let (child, rest) = locate(rank)
        byteCount -= children[child].byteCount
        let element = children[child].take(at: rest)
        (count, byteCount) = (count - 1, byteCount + children[child].byteCount)
        if children[child].width < widthMax / 4 {
            let left = max(0, child - 1)
            let merged = RankTree(
                elements: children[left].elements + children[left + 1].elements,
                children: children[left].children + children[left + 1].children
            )
            replace(left...left + 1, by: merged)
        }
        return element
    }

    private mutating func replace(_ replaced: ClosedRange<Int>, by node: RankTree) {
        children.replaceSubrange(replaced, with: node.width > widthMax ? node.halves : [node])
        measure()
    }

    private mutating func measure() {
        count = children.reduce(elements.count) { $0 + $1.count }
        byteCount = children.reduce(elements.heapBytes + children.heapBytes) { $0 + $1.byteCount }
    }
}
