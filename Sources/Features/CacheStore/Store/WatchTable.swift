public import MartletController
internal import MartletModel

/// The versions of keys under `WATCH`; a change of a key ends its registration.
///
/// An owner does not learn when a client stops watching, so a crowded table forgets old registrations,
/// whose transactions then abort.
public struct WatchTable: Sendable {
    public struct Registration: Sendable {
        public let version: Int64
        var renewedAt: Int64 = 0

        /// For a backed key: its last change in the keyspace, as of the keyspace's `revision`.
        public var stored: (modRevision: Int64, revision: Int64) = (0, 0)
        public var exists = false
    }

    private static let registrationBytes = 192

    /// A table with no more registrations forgets none.
    static let smallCount = 4_096

    /// The ages at which a full table, and any that is not small, forgets a registration.
    static let fullAgeMilliseconds: Int64 = 10_000
    static let ageMilliseconds: Int64 = 600_000

    private var registrations: [CacheKey: Registration] = [:]
    private var trimmedAt: Int64 = 0
    private(set) var byteCount = 0

    public init() {}

    public var isEmpty: Bool { byteCount == 0 }

    var keys: [CacheKey] { registrations.keys.sorted { $0.precedes($1) } }

    public subscript(key: CacheKey) -> Registration? {
        get { isEmpty ? nil : registrations[key] }
        set {
            guard let newValue else {
                if !isEmpty, registrations.removeValue(forKey: key) != nil {
                    byteCount -= Self.size(of: key)
                }
                return
            }
            if registrations.updateValue(newValue, forKey: key.compacted) == nil {
                byteCount += Self.size(of: key)
            }
        }
    }

    /// Returns whether there is room for another registration.
    public mutating func makeRoom(bytesMax: Int, now: Int64) -> Bool {
        if isFull(at: bytesMax) { trim(age: Self.fullAgeMilliseconds, now: now) }
        return !isFull(at: bytesMax)
    }

    /// Returns the key's version, which is `fresh` unless the key is being watched already.
    mutating func watch(_ key: CacheKey, fresh: Int64, now: Int64) -> Int64 {
        var registration = self[key] ?? Registration(version: fresh)
        registration.renewedAt = now
        self[key] = registration
        return registration.version
    }

    /// Forgets old registrations; it may be called often.
    public mutating func maintain(now: Int64) {
        if registrations.count > Self.smallCount { trim(age: Self.ageMilliseconds, now: now) }
    }

    public mutating func removeAll(where isEnded: (CacheKey, Registration) -> Bool) {
        registrations = registrations.filter { !isEnded($0.key, $0.value) }
        byteCount = registrations.keys.reduce(0) { $0 + Self.size(of: $1) }
    }

    private static func size(of key: CacheKey) -> Int { registrationBytes + key.bytes.count }

    private func isFull(at bytesMax: Int) -> Bool {
        byteCount >= max(bytesMax, Self.smallCount * Self.registrationBytes)
    }

    private mutating func trim(age: Int64, now: Int64) {
        guard abs(now - trimmedAt) >= age / 10 else { return }
        trimmedAt = now
        removeAll { now - $1.renewedAt > age }
    }
}

extension Store {
    func watchedKeys(of tenant: TenantID) -> [CacheKey] {
        stripes.flatMap { $0.spaces[tenant]?.watches.keys ?? [] }
    }

    /// Takes the keys that have got another home, where they change unseen.
    public func endWatches(of tenant: TenantID, where isEnded: (CacheKey) -> Bool) {
        for key in watchedKeys(of: tenant) where isEnded(key) {
            withKey(key, of: tenant, now: 0) { $0.registration = nil }
        }
    }
}

extension KeySlot {
    var registration: WatchTable.Registration? {
        get { space.watches[key] }
        nonmutating set { space.watches[key] = newValue }
    }
}

// This form is part of the peer protocol, and is stored in rows.
extension ByteWriter {
    mutating func registration(_ registration: WatchTable.Registration) {
        integer(registration.version)
        integer(registration.renewedAt)
    }
}

extension ByteReader {
    mutating func registration() throws(DecodeError) -> WatchTable.Registration {
        let (version, time): (Int64, Int64) = try (integer(), integer())
        return WatchTable.Registration(version: version, renewedAt: max(0, time))
    }
}
