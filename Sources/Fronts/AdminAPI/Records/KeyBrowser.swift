internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// A key in a response.
struct KeyView: Codable, Sendable {
    /// `put` or `delete`, for a change.
    var type: String?
    let key: BytesField
    let value: BytesField
    let createRevision: Int64
    let modRevision: Int64
    let version: Int64
    let lease: String?
    private var time: Int64?
    private var deletedRevision: Int64?
    private var deletedTime: Int64?

    init(_ past: PastVersion) {
        self.init(past.kv ?? KeyValue())
        time = past.time == 0 ? nil : past.time
        deletedRevision = past.deletedRevision == 0 ? nil : past.deletedRevision
        deletedTime = past.deletedTime == 0 ? nil : past.deletedTime
    }

    init(_ pair: KeyValue, isPreview: Bool = true) {
        key = BytesField(pair.key)
        value = BytesField(pair.value, limit: isPreview ? Limits.previewBytes : .max)
        (createRevision, modRevision, version) = (
            pair.createRevision, pair.modRevision, pair.version
        )
        lease = pair.lease == 0 ? nil : UInt64(bitPattern: pair.lease).hex
    }
}

/// Reads pages of a keyspace's keys, of one key's versions, and of changes.
struct KeyBrowser: Sendable {
    struct List: KeyspacePage {
        var items: [KeyView] = []
        var prefixes: [BytesField] = []
        let total: Int64
        let revision: Int64
        var keyspaceId: String?
        var nextCursor: String?
    }

    struct History: KeyspacePage {
        var items: [KeyView] = []
        var compacted = false
        var nextCursor: String?
    }

    struct Changes: Codable, Sendable {
        var items: [KeyView] = []

        /// All changes up to this revision have been returned.
        var revision: Int64
    }

    /// Ends a watch, which would otherwise go on for ever.
    private struct Complete: Error {}

    let client: any KeyspaceAPI

    /// The prefixes that the caller may read, if it may not read the whole keyspace.
    var grantedPrefixes: [ByteSlice] = []

    /// Revision 0 is the current one.
    func read(_ key: ByteSlice, at revision: Int64) async throws(ClientError) -> KeyValue? {
        try await client.call(RangeRequest(key: key, revision: revision)).kvs.first
    }

    /// Keys that have `delimiter` after the prefix are rolled up into their common prefix, like a folder.
    func list(
        prefix: ByteSlice,
        delimiter: TextSearch,
        from cursor: ByteSlice?,
        limit: Int
    ) async throws -> List {
        // Above its own prefixes, a caller that browses by folders gets those as the folders.
        let own = Set(grantedPrefixes.filter { $0.array.starts(with: prefix.array) }).sorted()
        let isGranted = grantedPrefixes.contains { prefix.array.starts(with: $0.array) }
        if !delimiter.isEmpty, !own.isEmpty, !isGranted {
            return List(prefixes: own.map { BytesField($0) }, total: 0, revision: 0)
        }
        let scope = KeyScope(prefix, isPrefix: true)
        var request = RangeRequest(
            key: max(scope.start, cursor ?? .empty),
            rangeEnd: scope.end,
            limit: Int64(limit + 1),
            keysOnly: true
        )
        var found = try await client.call(request)
        var list = List(total: found.count, revision: found.header?.revision ?? 0)
        request.revision = list.revision
        // The keys of one run are adjacent, so one range reads their values and no others.
        var runs: [[ByteSlice]] = [[]]
        var (count, last) = (0, ByteSlice.empty)
        scan: while true {
            for key in found.kvs.map(\.key) where key >= request.key {
                guard count < limit else {
                    // The shortest key after the last one keeps the cursor small, however long the keys are.
                    let shared = zip(last.array, key.array).prefix { $0 == $1 }.count
                    list.nextCursor = Cursor.text(of: key[0..<shared + 1])
                    break scan
                }
                count += 1
                if let folder = Self.folder(of: key, after: prefix, delimiter) {
                    list.prefixes.append(BytesField(folder))
                    runs.append([])
                    (last, request.key) = (folder, KeyScope(folder, isPrefix: true).end)
                    guard request.key > folder else { break scan }
                } else {
                    if runs[runs.count - 1].count == Limits.valuesPerRead { runs.append([]) }
                    runs[runs.count - 1].append(key)
                    (last, request.key) = (key, ByteSlice(key.array + [0]))
                }
            }
            guard found.more else { break }
            found = try await client.call(request)
        }
        for run in runs { list.items += try await views(of: run, at: list.revision) }
        return list
    }

    /// Reads adjacent keys; a node shortens a page whose values are large and on disk.
    private func views(of run: [ByteSlice], at revision: Int64) async throws -> [KeyView] {
        guard let first = run.first, let last = run.last else { return [] }
        var request = RangeRequest(
            key: first,
            rangeEnd: ByteSlice(last.array + [0]),
            limit: Int64(run.count),
            revision: revision
        )
        var views: [KeyView] = []
        while true {
            let page = try await client.call(request)
            views += page.kvs.map { KeyView($0) }
            guard page.more, let reached = page.kvs.last else { return views }
            request.key = ByteSlice(reached.key.array + [0])
        }
    }

    private static func folder(
        of key: ByteSlice,
        after prefix: ByteSlice,
        _ delimiter: TextSearch
    ) -> ByteSlice? {
        guard !delimiter.isEmpty else { return nil }
        return delimiter.endOfMatch(in: key[prefix.count..<key.count]).map {
            key[0..<prefix.count + $0]
        }
    }

    func deleted(prefix: ByteSlice, from cursor: ByteSlice?, limit: Int) async throws -> History {
        var request = KeyScope(prefix, isPrefix: true).request(.deleted(DeletedQuery()))
        request.key = max(request.key, cursor ?? .empty)
        let found = try await client.history.versions(
            request,
            limit: limit,
            pagesMax: Limits.historyReadsMax
        )
        return History(
            items: found.versions.map { KeyView($0) },
            compacted: found.oldestRevision > 1,
            nextCursor: found.hasMore ? Cursor.text(of: found.nextKey) : nil
        )
    }

    func history(of key: ByteSlice, from cursor: ByteSlice?, limit: Int) async throws -> History {
        guard let revision = cursor.map({ Int64($0.text) }) ?? 0, revision >= 0 else {
            throw Cursor.invalid
        }
        let request = HistoryRequest(key: key, query: .versions(VersionsQuery(revision: revision)))
        let found = try await client.history.versions(
            request,
            limit: limit,
            pagesMax: Limits.historyReadsMax
        )
        let reachesCreation = found.versions.last?.kv?.version == 1
        return History(
            items: found.versions.map { KeyView($0) },
            compacted: !found.hasMore && !reachesCreation && found.oldestRevision > 1,
            nextCursor: found.hasMore ? Cursor.text(of: ByteSlice("\(found.nextRevision)")) : nil
        )
    }

    func changes(after revision: Int64, prefix: ByteSlice, wait: Duration) async throws -> Changes {
        // This read authorizes the caller, whose wait may end before the watch is denied.
        let count = RangeRequest(key: KeyScope(prefix, isPrefix: true).start, countOnly: true)
        let current = try await client.call(count).header?.revision ?? .max
        // A watch that starts in the future gets no answer to its progress request.
        guard wait > .zero || revision < current else { return Changes(revision: revision) }
        return try await withThrowingTaskGroup(of: Changes?.self) { tasks in
            tasks.addTask { try await watch(after: revision, prefix: prefix, waits: wait > .zero) }
            tasks.addTask {
                // Even a request that does not wait needs time to go through the history.
                try? await Task.sleep(for: wait > .zero ? wait : Limits.scanDuration)
                return nil
            }
            while let result = try await tasks.next() {
                tasks.cancelAll()
                if let result { return result }
            }
            return Changes(revision: revision)
        }
    }

    /// Returns at the first changes, or when it is cancelled.
    ///
    /// The answer to the progress request advances the revision of a prefix that never changes, which
    /// would otherwise be compacted in the end.
    private func watch(
        after revision: Int64,
        prefix: ByteSlice,
        waits: Bool
    ) async throws -> Changes {
        let scope = KeyScope(prefix, isPrefix: true)
        let create = WatchCreateRequest(
            key: scope.start,
            rangeEnd: scope.end,
            startRevision: revision + 1
        )
        var changes = Changes(revision: revision)
        do {
            try await client.stream(
                WatchRequest(requestUnion: .createRequest(create)),
                followedBy: WatchRequest(requestUnion: .progressRequest(WatchProgressRequest()))
            ) { (response: WatchResponse) in
                try Self.checkActive(response)
                guard !response.created else { return }
                for event in response.events {
                    guard var view = event.kv.map({ KeyView($0) }) else { continue }
                    view.type = event.type == .delete ? "delete" : "put"
                    changes.items.append(view)
                }
                let reached = changes.items.last?.modRevision ?? response.header?.revision ?? 0
                changes.revision = max(changes.revision, reached)
                if !changes.items.isEmpty || !waits { throw Complete() }
            }
        } catch {
            guard error is Complete || error as? ClientError == .cancelled else { throw error }
        }
        return changes
    }

    private static func checkActive(_ response: WatchResponse) throws(APIError) {
        guard response.canceled else { return }
        guard response.compactRevision == 0 else {
            throw APIError(.compacted, "the revision has been compacted: list the keys again")
        }
        let isThrottled = response.cancellation?.reason == .throttled
        throw APIError(isThrottled ? .throttled : .forbidden, response.cancelReason)
    }
}
