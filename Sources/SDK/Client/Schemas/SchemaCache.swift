internal import MartletModel
internal import Synchronization

/// What a client remembers of the registry: only answers that a later registration cannot change.
final class SchemaCache: Sendable {
    struct Registration: Hashable {
        let subject: String
        let definition: SchemaDefinition
        let isNormalized: Bool
    }

    /// The limits of each of the two tables.
    private static let schemasMax = 1_000
    private static let bytesMax = 16 << 20

    private let definitions = Mutex(
        LRUTable<Int32, SchemaDefinition>(countMax: schemasMax, costMax: bytesMax)
    )
    private let ids = Mutex(LRUTable<Registration, Int32>(countMax: schemasMax, costMax: bytesMax))

    func definition(of id: Int32) -> SchemaDefinition? { definitions.withLock { $0.use(id) } }

    func id(of registration: Registration) -> Int32? { ids.withLock { $0.use(registration) } }

    func remember(_ definition: SchemaDefinition, as id: Int32) {
        definitions.withLock { $0.insert(definition, for: id, cost: definition.text.utf8.count) }
    }

    func remember(_ registration: Registration, as id: Int32) {
        let cost = registration.definition.text.utf8.count
        ids.withLock { $0.insert(id, for: registration, cost: cost) }
    }

    func removeAll() {
        definitions.withLock { $0.removeAll() }
        ids.withLock { $0.removeAll() }
    }
}
