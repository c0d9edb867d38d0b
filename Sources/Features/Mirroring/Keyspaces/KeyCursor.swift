internal import FoundationEssentials
internal import MartletClientCore
internal import MartletModel

/// Reads keys in order, a page at a time and one page ahead.
struct KeyCursor {
    /// A page that is being read; dropping it cancels the request.
    private final class PendingPage {
        let task: Task<KeyPage, any Error>

        init(_ request: RangeRequest, on client: any KeyspaceAPI) {
            task = Task { KeyPage(try await client.range(request), for: request) }
        }

        deinit { task.cancel() }
    }

    private let client: any KeyspaceAPI
    private var pending: PendingPage?
    private var keys: [KeyValue] = []
    private var index = 0

    /// The next key; nil at the end of a page.
    private var current: KeyValue?

    /// The latest write among the keys that were read.
    private(set) var probe: KeyspaceCheckpoint.Probe?

    /// The highest modification revision among the keys that were read.
    private(set) var lastPut: Int64 = 0

    /// Revision 0 is the latest.
    init(client: any KeyspaceAPI, revision: Int64) {
        self.client = client
        pending = PendingPage(
            RangeRequest(key: .zeroKey, rangeEnd: .zeroKey, limit: 16, revision: revision),
            on: client
        )
    }

    /// Takes the smallest key of two cursors from each that has it; nil at the end of both.
    static func nextPair(
        _ source: inout KeyCursor,
        _ target: inout KeyCursor
    ) async throws -> (original: KeyValue?, copy: KeyValue?)? {
        let (original, copy) = (try await source.peek(), try await target.peek())
        switch (original, copy) {
        case (.none, .none): return nil
        case (let original?, let copy?) where original.key == copy.key:
            return (source.take(), target.take())
        case (let original?, let copy?) where copy.key < original.key: return (nil, target.take())
        case (.some, _): return (source.take(), nil)
        case (.none, .some): return (nil, target.take())
        }
    }

    /// A 64-bit FNV-1a hash of all keys, values and modification revisions.
    static func digest(of client: any KeyspaceAPI, at revision: Int64) async throws -> String {
        var cursor = KeyCursor(client: client, revision: revision)
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        while let pair = try await cursor.peek() {
            cursor.take()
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
            take()
        }
        return nil
    }

    @discardableResult
    private mutating func take() -> KeyValue? {
        index += 1
        defer { current = index < keys.count ? keys[index] : nil }
        return current
    }

    /// The next key, which stays until it is taken.
    private mutating func peek() async throws -> KeyValue? {
        while case .none = current, let task = pending?.task {
            let page = try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
            pending = page.next.map { [client] in PendingPage($0, on: client) }
            (keys, index, current) = (page.keys, 0, page.keys.first)
            lastPut = max(lastPut, page.lastPut)
            if let latest = page.probe, latest.modRevision > probe?.revision ?? 0 {
                probe = .init(key: Data(latest.key.array), revision: latest.modRevision)
            }
        }
        return current
    }
}

/// One response without the mirror's own keys, and the request for the next.
private struct KeyPage: Sendable {
    var keys: [KeyValue]
    var next: RangeRequest?
    var lastPut: Int64 = 0

    /// The latest write of a key that fits into a checkpoint.
    var probe: KeyValue?

    init(_ response: RangeResponse, for request: RangeRequest) {
        keys = response.kvs
        guard let first = keys.first?.key, let last = keys.last?.key else { return }
        if first < MirrorKeys.end, last >= MirrorKeys.prefix {
            keys.removeAll { $0.key.isMirrorKey }
        }
        var (bytes, probed): (Int, Int64) = (1, 0)
        for pair in keys {
            bytes += pair.key.count + pair.value.count
            guard pair.modRevision > probed else { continue }
            lastPut = max(lastPut, pair.modRevision)
            if pair.key.count <= MirrorLimits.probeKeyBytesMax {
                (probe, probed) = (pair, pair.modRevision)
            }
        }
        guard response.more else { return }
        let fitting = min(4 * Int(request.limit), keys.count * MirrorLimits.pageBytesWanted / bytes)
        next = request
        next?.key = last.isMirrorKey ? MirrorKeys.end : last.successor
        next?.limit = Int64(
            min(max(fitting, MirrorLimits.pageKeys.lowerBound), MirrorLimits.pageKeys.upperBound)
        )
    }
}
