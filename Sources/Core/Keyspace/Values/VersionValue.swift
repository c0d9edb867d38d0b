internal import MartletModel

/// A version's value on this replica.
enum VersionValue: Sendable {
    case resident(ByteSlice)
    case evicted(ValueDigest)

    var byteCount: Int {
        switch self {
        case .resident(let bytes): bytes.count
        case .evicted(let digest): Int(digest.byteCount)
        }
    }

    var digest: ValueDigest {
        switch self {
        case .resident(let bytes): ValueDigest(of: bytes)
        case .evicted(let digest): digest
        }
    }

    var isResident: Bool { if case .resident = self { true } else { false } }
}
