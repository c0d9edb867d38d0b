import MartletController
import MartletKeyspace
import MartletModel
import MartletSchemas
import Testing

@testable import MartletServices

/// A tenant's registry whose transactions are applied to its view directly.
final class Registry {
    private(set) var view = RegistryView()
    private(set) var stored: [String: String] = [:]
    private var revision: Int64 = 1
    private let cache = ParsedSchemaCache(bytesMax: 64 << 20)
    var parsing = ParsingBudget(limitBytes: 128 << 20)

    var snapshot: RegistrySnapshot {
        RegistrySnapshot(view: view, tenant: .default, cache: cache, parsing: parsing)
    }

    /// Returns whether the change's condition held.
    @discardableResult
    func commit(_ change: RegistryChange?) -> Bool {
        guard let transaction = change?.transaction else { return true }
        #expect(TxnLimits.standard.admits(transaction))
        guard transaction.compare.map(\.targetUnion) == [.modRevision(view.registryRevision)] else {
            return false
        }
        revision += 1
        apply(transaction.success)
        return true
    }

    func put(_ key: String, _ value: String) {
        stored[key] = value
        view.put(KeyValue(key: ByteSlice(key), modRevision: revision, value: ByteSlice(value)))
    }

    private func apply(_ operations: [RequestOp]) {
        for operation in operations {
            switch operation.request {
            case .requestPut(let request): put(request.key.text, request.value.text)
            case .requestDeleteRange(let request):
                stored[request.key.text] = nil
                view.remove(request.key)
            case .requestTxn(let nested): apply(nested.success)
            case .requestRange, nil: Issue.record("a change only writes")
            }
        }
    }

    /// Returns the version and the ID.
    @discardableResult
    func register(
        _ schema: StoredSchema,
        _ subject: String,
        id: Int32? = nil,
        version: Int32? = nil,
        normalize: Bool = false
    ) async throws -> [Int32] {
        let plan = try await Registration(
            subject: SubjectName(subject),
            schema: schema,
            normalize: normalize,
            id: id,
            version: version
        ).plan(in: snapshot)
        commit(plan.change)
        return [plan.value.version, plan.value.id]
    }

    func delete(_ subject: String, version: Int32? = nil, permanently: Bool = false) throws {
        let deletion = Deletion(subject: SubjectName(subject), isPermanent: permanently)
        commit(
            try version.map { try deletion.planVersion($0, in: view).change }
                ?? deletion.planSubject(in: view).change
        )
    }

    func set(_ level: CompatibilityLevel, _ subject: String? = nil) throws {
        let update = SettingsUpdate(subject: subject.map { SubjectName($0) })
        commit(try update.planConfig(compatibility: level, normalize: nil, in: view))
    }

    func set(mode: RegistryMode, _ subject: String? = nil, force: Bool = false) throws {
        let update = SettingsUpdate(subject: subject.map { SubjectName($0) })
        commit(try update.planMode(mode, force: force, in: view))
    }
}

/// An Avro record with the given fields, which are JSON objects.
func record(
    _ fields: String...,
    name: String = "Order",
    references: [SchemaReference] = []
) -> StoredSchema {
    let text = #"{"type":"record","name":"\#(name)","fields":[\#(fields.joined(separator: ","))]}"#
    return StoredSchema(format: .avro, text: text, references: references)
}

/// The code of the error that `body` throws, or nil if it succeeds.
func failure<Value>(_ body: () async throws -> Value) async -> RegistryError.Code? {
    do {
        _ = try await body()
        return nil
    } catch {
        return (error as? RegistryError)?.code ?? .storeFailure
    }
}
