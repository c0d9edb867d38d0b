internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

extension KeyspaceCommand {
    /// The memory of a version, a lease or a user besides its bytes, rounded up.
    private static let itemBytes = 256

    /// The encoded size of the smallest put in a transaction or an import.
    private static let encodedItemBytesMin = 7

    /// Commands up to this size waste too little to be worth a copy.
    static let sharedBytesMax = 512

    /// The most that a command of this kind and encoded size adds; zero if it is always admitted.
    static func growthBound(of kind: CommandKind, byteCount: Int) -> Int {
        switch kind {
        case .put, .leaseGrant, .changeAccess: byteCount + itemBytes
        case .txn, .largeTxn, .mirrorTxn, .importKeyspace, .restoreKeyspace, .replaceKeyspace,
            .mirrorImport, .addRows:
            byteCount + byteCount / encodedItemBytesMin * itemBytes
        case .revert: Int(Int32.max)
        default: 0
        }
    }

    /// Whether the encoded command may add to its keyspace, other than tombstones.
    static func mayGrow(_ payload: ByteSlice) -> Bool {
        let command = KeyspaceCommand(payload: payload)
        return command?.growth(byteCount: payload.count, inlineBytesMax: .max) ?? 0 > 0
    }

    /// The memory that the command adds; tombstones do not count, so that keys can always be deleted.
    ///
    /// Values above `inlineBytesMax` go to files, and do not count either.
    func growth(byteCount: Int, inlineBytesMax: Int) -> Int {
        switch self {
        case .put(let request): request.growth(inlineBytesMax: inlineBytesMax)
        case .txn(let request), .mirrorTxn(let request):
            request.growth(inlineBytesMax: inlineBytesMax)
        case .writeRows(let request):
            request.changes.reduce(0) { total, change in
                guard request.needsRoom, let value = change.value else { return total }
                let put = PutRequest(key: change.key, value: value)
                return total + put.growth(inlineBytesMax: inlineBytesMax)
            }
        case .revert(let command):
            Int(clamping: command.cost &- (inlineBytesMax == .max ? 0 : command.fileBytes))
        case .leaseGrant: Self.itemBytes
        case .importKeyspace(let request), .restoreKeyspace(let request),
            .replaceKeyspace(let request), .mirrorImport(let request):
            request.addedItems.versions.reduce(Keyspace.cost(of: request)) { total, version in
                total - (version.value.count > inlineBytesMax ? version.value.count : 0)
            }
        case .changeAccess(let request):
            switch request.change {
            case .addUser, .addRole, .grantRole, .grantPermission: byteCount + Self.itemBytes
            default: 0
            }
        case .deleteRange, .compact, .leaseRevoke, .leaseKeepAlive, .expireLeases, .expireHistory,
            .advanceTime, .useValueFiles, .alarm:
            0
        }
    }

    /// The bytes that the command brings into memory, given its encoded size.
    func writtenBytes(byteCount: Int) -> Int {
        if case .revert(let command) = self { Int(clamping: command.cost) } else { byteCount }
    }

    /// Copies the puts that are less than half of the encoded command.
    ///
    /// A stored slice keeps its whole log entry in memory, although only its own bytes are counted.
    mutating func detachSmallPuts(byteCount: Int) {
        switch self {
        case .put(let request): if let put = request.detached(from: byteCount) { self = .put(put) }
        case .txn(let request): self = .txn(request.detached(from: byteCount))
        case .mirrorTxn(let request): self = .mirrorTxn(request.detached(from: byteCount))
        default: return
        }
    }
}

extension PutRequest {
    fileprivate func growth(inlineBytesMax: Int) -> Int {
        Keyspace.cost(of: self) - (value.count > inlineBytesMax ? value.count : 0)
    }

    /// Nil if the put may share its command's storage.
    fileprivate func detached(from byteCount: Int) -> PutRequest? {
        guard key.count + value.count < byteCount / 2 else { return nil }
        var put = self
        (put.key, put.value) = (key.compacted, value.compacted)
        return put
    }
}

extension TxnRequest {
    fileprivate func growth(inlineBytesMax: Int) -> Int {
        func sum(_ operations: [RequestOp]) -> Int {
            operations.reduce(0) { total, operation in
                switch operation.request {
                case .requestPut(let put): total + put.growth(inlineBytesMax: inlineBytesMax)
                case .requestTxn(let nested): total + nested.growth(inlineBytesMax: inlineBytesMax)
                case .requestRange, .requestDeleteRange, nil: total
                }
            }
        }
        return max(sum(success), sum(failure))
    }

    fileprivate func detached(from byteCount: Int) -> TxnRequest {
        func detach(_ operations: inout [RequestOp]) {
            for index in operations.indices {
                switch operations[index].request {
                case .requestPut(let put):
                    guard let copy = put.detached(from: byteCount) else { continue }
                    operations[index].request = .requestPut(copy)
                case .requestTxn(let nested):
                    operations[index].request = .requestTxn(nested.detached(from: byteCount))
                case .requestRange, .requestDeleteRange, nil: continue
                }
            }
        }
        var request = self
        detach(&request.success)
        detach(&request.failure)
        return request
    }
}
