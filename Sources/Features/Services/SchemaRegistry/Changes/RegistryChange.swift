internal import MartletModel

/// The writes of one request, which apply only to the state from which they were planned.
struct RegistryChange {
    /// With `versionsPerSubject`, this keeps a transaction within the default `--max-txn-ops`.
    private static let deletesPerNestedTransaction = 32

    var registry: RegistryRecord
    var subject: (name: SubjectName, record: SubjectRecord)?
    var added: (id: Int32, schema: StoredSchema)?
    var removed: [Int32] = []

    /// Whether it deletes versions, which a tenant may do above its storage quota.
    var isDeletion = false

    /// What the audit log records.
    let action: String
    let resource: String
    private let expectedRevision: Int64

    init(_ action: String, _ resource: String, in view: RegistryView) {
        self.action = action
        self.resource = resource
        registry = view.registry
        expectedRevision = view.registryRevision
    }

    var transaction: TxnRequest {
        var operations = [Self.put(.registry, StoredJSON.encode(registry))]
        if let added { operations.append(Self.put(.schema(added.id), added.schema.encoded)) }
        if let (name, record) = subject {
            let key = RegistryKey.subject(name)
            operations.append(
                record == SubjectRecord()
                    ? Self.delete(key) : Self.put(key, StoredJSON.encode(record))
            )
        }
        for start in stride(from: 0, to: removed.count, by: Self.deletesPerNestedTransaction) {
            let ids = removed[start...].prefix(Self.deletesPerNestedTransaction)
            let nested = TxnRequest(success: ids.map { Self.delete(.schema($0)) })
            operations.append(RequestOp(request: .requestTxn(nested)))
        }
        let isUnchanged = Compare(
            target: .mod,
            key: RegistryKey.registry.bytes,
            targetUnion: .modRevision(expectedRevision)
        )
        return TxnRequest(compare: [isUnchanged], success: operations)
    }

    private static func put(_ key: RegistryKey, _ value: ByteSlice) -> RequestOp {
        RequestOp(request: .requestPut(PutRequest(key: key.bytes, value: value)))
    }

    private static func delete(_ key: RegistryKey) -> RequestOp {
        RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key.bytes)))
    }
}

/// A request's result, which holds once its change is committed.
struct Plan<Value: Sendable>: Sendable {
    let value: Value

    /// Nil if nothing has to be written.
    var change: RegistryChange?
}
