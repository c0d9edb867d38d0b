public import MartletController
public import MartletModel

/// Some volatile keys of a tenant on their way to its next owner; the encoding is part of the peer protocol.
///
///     tenant · for each key: database: 1 byte · its name · its exported contents, or none if it is
///     absent · 1 and its `WATCH` registration, or 0
public struct KeyPage: Sendable {
    /// A larger key does not fit into a peer message, and is lost.
    static let keyBytesMax = 250 << 20

    public let tenant: TenantID
    public fileprivate(set) var keys:
        [(key: CacheKey, contents: ByteSlice, registration: WatchTable.Registration?)] = []

    /// At the sender: whether no key remains, and how many could not be exported.
    public fileprivate(set) var isLast = false
    public fileprivate(set) var lostCount = 0

    fileprivate init(of tenant: TenantID) { self.tenant = tenant }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        tenant = TenantID(try reader.integer())
        while !reader.isAtEnd {
            let database = try reader.byte()
            guard database < CacheKey.databaseCount else { throw .malformed("a database") }
            let name = try reader.lengthPrefixed(limit: CacheKey.bytesMax)
            let contents = try reader.lengthPrefixed(limit: Self.keyBytesMax)
            let registration = try reader.byte() == 0 ? nil : try reader.registration()
            keys.append((CacheKey(name, database: database), contents, registration))
        }
    }

    public var encoded: ByteSlice {
        var writer = ByteWriter()
        writer.integer(tenant.number)
        for (key, contents, registration) in keys {
            writer.byte(key.database)
            writer.lengthPrefixed(key.bytes)
            writer.lengthPrefixed(contents)
            writer.byte(registration == nil ? 0 : 1)
            if let registration { writer.registration(registration) }
        }
        return writer.slice
    }
}

extension Store {
    /// Removes about this many bytes of a tenant's keys, and returns those that are to be kept.
    public func takeKeys(
        of tenant: TenantID,
        byteCount: Int,
        now: Int64,
        keeping isKept: (CacheKey) -> Bool
    ) -> KeyPage {
        var (page, remaining) = (KeyPage(of: tenant), byteCount)
        for (database, table) in tables(of: tenant) {
            while let key = table.entries.last.map({ CacheKey($0.key, database: database) }) {
                guard remaining > 0 else { return page }
                withKey(key, of: tenant, now: now) { slot in
                    defer { slot.remove() }
                    remaining -= slot.entry?.heapBytes ?? 1
                    guard slot.entry?.isCopy == false, isKept(key) else { return }
                    guard let contents = try? slot.exported(isBounded: false),
                        contents.count <= KeyPage.keyBytesMax
                    else { return page.lostCount += 1 }
                    page.keys.append((key, contents, slot.registration))
                }
            }
        }
        for key in watchedKeys(of: tenant) where isKept(key) {
            guard remaining > 0 else { return page }
            remaining -= key.bytes.count
            withKey(key, of: tenant, now: now) {
                page.keys.append((key, .empty, $0.registration.take()))
            }
        }
        page.isLast = true
        return page
    }

    /// Stores the keys that are to be kept, and returns how many did not fit.
    public func restore(_ page: KeyPage, now: Int64, keeping isKept: (CacheKey) -> Bool) -> Int {
        page.keys.count { key, contents, registration in
            guard isKept(key) else { return false }
            guard !isOverdrawn else { return true }
            return withKey(key, of: page.tenant, now: now) { slot in
                guard (try? slot.restore(contents)) != nil else { return true }
                if slot.exists || contents.isEmpty { slot.registration = registration }
                return false
            }
        }
    }
}
