internal import FoundationEssentials
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations

/// The version of a tenant's assignment of keys to homes, and the move that is changing it.
///
/// It is stored as JSON under `key` in the tenant's `__martlet_cache`, and only changed by compare-and-swap.
struct RuleLayout: Sendable, Codable {
    static let key: ByteSlice = "layout"

    /// Even while a move copies or after it has failed, and odd after a switch; see `PartitionMove`.
    var number: UInt64 = 0
    var move: PrefixMove?

    /// Why the latest move was given up.
    var failure: String?

    /// That of the stored value; zero if there is none.
    var revision: Int64 = 0

    private enum CodingKeys: CodingKey {
        case number, move, failure
    }

    init() {}

    init(_ entry: KeyValue) {
        let decoder = BoundedDecoder(keys: .snakeCase)
        self = (try? decoder.decode(Self.self, from: entry.value.array)) ?? Self()
        revision = entry.modRevision
    }

    /// Replaces the value that was read, together with other writes, or throws.
    mutating func store(
        of tenant: TenantID,
        in keyspace: SystemKeyspace,
        with writes: [RequestOp] = []
    ) async throws {
        let put = PutRequest(key: Self.key, value: ByteSlice(Array(try JSON.encode(self))))
        let request = TxnRequest(
            compare: [Compare(target: .mod, key: Self.key, targetUnion: .modRevision(revision))],
            success: [RequestOp(request: .requestPut(put))] + writes
        )
        // Unlike `write`, this does not create a keyspace that has been dropped meanwhile.
        let response = try await keyspace.read(as: .maintenance(in: tenant), from: "") {
            try await $0.call(request)
        }
        guard let response, response.succeeded else {
            throw APIError(
                .conflict,
                "the prefixes are being changed by another request: try again"
            )
        }
        revision = response.header?.revision ?? 0
    }

    /// Raises the number, which lifts any seal.
    mutating func advance(to phase: PrefixMove.Phase) {
        move?.phase = phase
        number += number.isMultiple(of: 2) == (phase == .switched) ? 1 : 2
    }

    /// The rules by which the memory partition keeps its keys while the tenant's commands wait; nil if they run.
    ///
    /// The moving prefix is volatile in them, so its backed keys are flushed, and arriving ones can be stored.
    func pausedRules(_ rules: [PrefixRule]) -> [PrefixRule]? {
        guard let move, move.phase == .paused else { return nil }
        let volatile = PrefixRule(
            prefix: move.prefix,
            mode: .volatile,
            keyspace: ""
        )
        return (rules.filter { !$0.isAt(move.prefix) } + [volatile])
            .sorted { ByteSlice($0.prefix) < ByteSlice($1.prefix) }
    }
}
