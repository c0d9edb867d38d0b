public import MartletEnvironment
internal import MartletModel

/// The data keys of one data directory, oldest first; the last one encrypts new data.
///
/// Keys are never removed, because files that were written with them may still exist.
public struct Keyring: Sendable {
    /// Enough for a rotation every week for 19 years.
    public static let keysMax = 1_000
    static let keyBytes = 32
    private static let entryBytes = 4 + keyBytes

    struct DataKey: Sendable {
        /// Random, so that it also tells the keyrings of two nodes apart.
        let id: UInt32
        let secret: ByteSlice

        var name: String { String(FileNumber.text(UInt64(id)).suffix(8)) }
    }

    private(set) var retired: [DataKey] = []
    private(set) var active: DataKey

    /// Creates a keyring with one new key.
    public init(random: any RandomSource) {
        active = Self.makeKey(random)
    }

    /// Returns nil if `bytes` are not the result of `encoded`.
    public init?(decoding bytes: [UInt8]) {
        guard bytes.count <= Self.keysMax * Self.entryBytes else { return nil }
        var reader = ByteReader(ByteSlice(bytes))
        var keys: [DataKey] = []
        while !reader.isAtEnd {
            guard let id = try? reader.integer(UInt32.self),
                let secret = try? reader.slice(Self.keyBytes),
                !keys.contains(where: { $0.id == id })
            else { return nil }
            keys.append(DataKey(id: id, secret: secret))
        }
        guard let last = keys.popLast() else { return nil }
        (retired, active) = (keys, last)
    }

    /// The secret keys in the clear, to be wrapped.
    public var encoded: [UInt8] {
        var writer = ByteWriter()
        for key in keys {
            writer.integer(key.id)
            writer.slice(key.secret)
        }
        return writer.bytes
    }

    var keys: [DataKey] { retired + [active] }

    /// The keys' IDs as eight hexadecimal digits, oldest first.
    public var ids: [String] { keys.map(\.name) }
    public var activeID: String { active.name }

    /// Adds a key and makes it the active one; returns false if the keyring is full.
    public mutating func rotate(random: any RandomSource) -> Bool {
        guard keys.count < Self.keysMax else { return false }
        retired.append(active)
        while retired.contains(where: { $0.id == active.id }) { active = Self.makeKey(random) }
        return true
    }

    private static func makeKey(_ random: any RandomSource) -> DataKey {
        DataKey(id: UInt32(truncatingIfNeeded: random.next()), secret: random.bytes(keyBytes))
    }
}
