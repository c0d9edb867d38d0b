internal import MartletModel

/// A key of an `OrderedTree`.
///
/// Each node stores its keys' common prefix length and an integer fingerprint of each remainder.
/// Most comparisons use these integers and never touch key storage.
protocol TreeKey: Sendable {
    /// Returns a negative, zero or positive value if this key is less than, equal to or greater
    /// than `other`.
    func order(against other: Self) -> Int

    /// How many leading units both have in common; zero for keys that have no units.
    func sharedPrefix(with other: Self) -> Int

    /// Compares the first `count` units; `other` must have at least that many.
    func prefixOrder(_ count: Int, against other: Self) -> Int

    /// Returns an order-preserving, possibly non-unique digest among keys that share `count` units.
    ///
    /// For a key with units, it is the next eight of them.
    func fingerprint(after count: Int) -> UInt64

    /// A copy for branch nodes that does not retain a larger buffer.
    var separator: Self { get }
}

/// A value of an `OrderedTree`; the tree counts those that are live.
protocol TreeValue: Sendable {
    var isLive: Bool { get }
}

extension TreeValue {
    var isLive: Bool { true }
}

/// The value of a tree that is only a set of keys.
struct Membership: TreeValue {}

extension TreeKey {
    func sharedPrefix(with other: Self) -> Int { 0 }

    func prefixOrder(_ count: Int, against other: Self) -> Int { 0 }

    var separator: Self { self }
}

extension ByteSlice: TreeKey {
    func sharedPrefix(with other: ByteSlice) -> Int {
        withUnsafeBytes { mine in
            other.withUnsafeBytes { theirs in
                let common = min(mine.count, theirs.count)
                var position = 0
                while position < common, mine[position] == theirs[position] { position += 1 }
                return position
            }
        }
    }

    func prefixOrder(_ prefix: Int, against other: ByteSlice) -> Int {
        if count >= prefix { return self[0..<prefix].order(against: other[0..<prefix]) }
        let order = order(against: other[0..<prefix])
        return order == 0 ? -1 : order
    }

    var separator: ByteSlice { compacted }

    /// The next eight bytes as one big-endian number, filled up with zeros.
    func fingerprint(after prefix: Int) -> UInt64 {
        withUnsafeBytes { bytes in
            let rest = bytes.count - prefix
            if rest >= 8 {
                return UInt64(
                    bigEndian: bytes.loadUnaligned(fromByteOffset: prefix, as: UInt64.self)
                )
            }
            var number: UInt64 = 0
            var position = 0
            while position < 8 {
                number <<= 8
                if position < rest { number |= UInt64(bytes[prefix + position]) }
                position += 1
            }
            return number
        }
    }
}

extension LeaseID: TreeKey {
    func order(against other: LeaseID) -> Int {
        number < other.number ? -1 : number == other.number ? 0 : 1
    }

    func fingerprint(after count: Int) -> UInt64 { number.orderedBits }
}

extension Int64 {
    /// An order-preserving mapping to an unsigned integer.
    var orderedBits: UInt64 { UInt64(bitPattern: self) ^ (1 << 63) }
}
