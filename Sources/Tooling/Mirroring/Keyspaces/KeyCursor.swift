internal import FoundationEssentials
internal import MartletBytes
internal import MartletClientCore
internal import MartletKeyspaceModel

/// Reads keys in order, a page at a time.
struct KeyCursor {
    let client: EtcdClient

    /// 0 for the latest.
    let revision: Int64
    var page: ArraySlice<KeyValue> = []
    var next: ByteSlice? = .zeroKey
    var limit = 16

    /// The latest write among the keys that were read.
    var probe: KeyspaceCheckpoint.Probe?

    /// The highest modification revision among the keys that were read.
    var lastPut: Int64 = 0

    /// Takes the smallest key of two cursors from each that has it; nil at the end of both.
    static func nextPair(
        _ source: inout KeyCursor,
        _ target: inout KeyCursor
    ) async throws -> (original: KeyValue?, copy: KeyValue?)? {
        let (original, copy) = (try await source.peek(), try await target.peek())
        if let copy, original.map({ copy.key < $0.key }) ?? true {
            return (nil, target.page.removeFirst())
        }
        guard let original else { return nil }
        source.page.removeFirst()
        return (original, copy?.key == original.key ? target.page.removeFirst() : nil)
    }

    /// A 64-bit FNV-1a hash of all keys, values and modification revisions.
    static func digest(of client: EtcdClient, at revision: Int64) async throws -> String {
        var cursor = KeyCursor(client: client, revision: revision)
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        while let pair = try await cursor.peek() {
            cursor.page.removeFirst()
            let header = ByteSlice("\(pair.modRevision) \(pair.key.count) \(pair.value.count) ")
            for part in [header, pair.key, pair.value] {
                for byte in part.array { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
            }
        }
        return String(hash, radix: 16)
    }

    /// Skips the keys before `key`, and returns its value.
    mutating func value(of key: ByteSlice) async throws -> ByteSlice? {
        while let pair = try await peek(), pair.key <= key {
            if pair.key == key { return pair.value }
            page.removeFirst()
        }
        return nil
    }

    /// The next key, which stays until it is removed from `page`.
    private mutating func peek() async throws -> KeyValue? {
        while page.isEmpty, let start = next {
            let response = try await client.range(
                RangeRequest(
                    key: start,
                    rangeEnd: .zeroKey,
                    limit: Int64(limit),
                    revision: revision
                )
            )
            page = response.kvs.filter { !$0.key.isMirrorKey }[...]
            lastPut = page.reduce(lastPut) { max($0, $1.modRevision) }
            for pair in page
            where pair.modRevision > probe?.revision ?? 0
                && pair.key.count <= Limits.probeKeyBytesMax
            {
                probe = .init(key: Data(pair.key.array), revision: pair.modRevision)
            }
            next =
                response.more
                ? response.kvs.last.map {
                    $0.key.isMirrorKey ? MirrorKeys.end : $0.key.successor
                } : nil
            let bytes = response.kvs.reduce(1) { $0 + $1.key.count + $1.value.count }
            let fitting = min(4 * limit, limit * Limits.pageBytesWanted / bytes)
            limit = min(max(fitting, Limits.pageKeys.lowerBound), Limits.pageKeys.upperBound)
        }
        return page.first
    }
}
