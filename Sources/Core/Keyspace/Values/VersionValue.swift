internal import MartletBytes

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

    var isResident: Bool { if case .resident = self { true } else { false } }
}
