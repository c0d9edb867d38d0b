/// A string that is compared as bytes; `String` also treats canonically equivalent text as equal.
struct ExactText: Hashable, Comparable {
    private let utf8: String.UTF8View

    init(_ text: String) { utf8 = text.utf8 }

    static func == (one: Self, other: Self) -> Bool {
        one.utf8.count == other.utf8.count && one.utf8.elementsEqual(other.utf8)
    }

    static func < (one: Self, other: Self) -> Bool {
        one.utf8.lexicographicallyPrecedes(other.utf8)
    }

    func hash(into hasher: inout Hasher) { for byte in utf8 { hasher.combine(byte) } }
}

/// An object's members in order, with unique names that are found in constant time.
struct MemberTable {
    /// So many members are searched linearly, which spares most objects a hash table.
    private static let unindexedCount = 16

    private(set) var members: [JSONValue.Member] = []
    private var indexes: [ExactText: Int] = [:]

    /// Keeps the first value of a repeated name.
    init(_ members: [JSONValue.Member]) {
        self.members.reserveCapacity(members.count)
        for member in members { add(member, replacing: false) }
    }

    subscript(key: String) -> JSONValue? { index(of: ExactText(key)).map { members[$0].value } }

    mutating func add(_ member: JSONValue.Member, replacing: Bool) {
        let key = ExactText(member.key)
        if let index = index(of: key) {
            if replacing { members[index] = member }
            return
        }
        if members.count >= Self.unindexedCount { indexes[key] = members.count }
        members.append(member)
    }

    private func index(of key: ExactText) -> Int? {
        indexes[key] ?? members.prefix(Self.unindexedCount).firstIndex { ExactText($0.key) == key }
    }
}
