internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Serves the client quota APIs (KIP-546) for the users and client IDs of the caller's tenant.
///
/// It runs on the home shard. Addresses cannot have quotas, because tenants may share them.
struct ClientQuotaHandler: RequestHandler {
    /// The names of an entity by type; an empty one is the default.
    private typealias Entity = [String: String]

    private static let userEntity = "user"
    private static let clientEntity = "client-id"

    /// The first two are Kafka's keys.
    private static let keys: [(name: String, kind: QuotaKind)] = [
        ("producer_byte_rate", .writeBytesPerSecond), ("consumer_byte_rate", .readBytesPerSecond),
        ("request_rate", .requestsPerSecond), ("connections", .connections), ("watches", .watches),
    ]

    unowned let context: HandlerContext

    func describeQuotas(_ request: DescribeClientQuotasRequest, _ call: Call) {
        let types = request.components.map(\.entityType)
        guard types.repeated.isEmpty,
            request.components.allSatisfy({ (0...2).contains($0.matchType) }),
            types.allSatisfy([Self.userEntity, Self.clientEntity, "ip"].contains)
        else {
            let response = DescribeClientQuotasResponse(
                errorCode: .invalidRequest,
                errorMessage: "invalid filter: name each of user, client-id and ip at most once",
                entries: nil
            )
            return reply(response, to: call)
        }
        let tenant = call.scope.tenant
        var all: [(Entity, Quotas)] = tenant.userQuotas.map {
            ([Self.userEntity: $0.user], $0.quotas)
        }
        for entry in tenant.clientQuotas {
            var entity = [Self.clientEntity: entry.entity.client.text]
            entity[Self.userEntity] = entry.entity.user?.text
            all.append((entity, entry.quotas))
        }
        let entries = all.filter { entity, _ in
            // A strict filter matches only entities that have no other types than its own.
            (!request.strict || types.count == entity.count)
                && request.components.allSatisfy { Self.matches($0, entity) }
        }
        reply(
            DescribeClientQuotasResponse(errorMessage: nil, entries: entries.map(Self.describe)),
            to: call
        )
    }

    func alterQuotas(_ request: AlterClientQuotasRequest, _ call: Call) {
        let names = request.entries.compactMap(Self.soleUser)
        let lookalikesByName = Dictionary(
            grouping: names.prefix(Limits.usersAlteredAtOnceMax),
            by: \.self
        )
        MetadataProposer(context: context, call: call).perform(each: request.entries) {
            entry,
            state -> Plan<Void> in
            guard request.entries.count <= Limits.usersAlteredAtOnceMax else {
                throw AdminError(
                    .policyViolation,
                    "a request can change at most \(Limits.usersAlteredAtOnceMax) users"
                )
            }
            let change = try Self.change(for: entry, isDryRun: request.validateOnly)
            if let name = Self.soleUser(of: entry),
                let error = TenancyError(lookalikeOf: name, among: lookalikesByName[name] ?? [])
            {
                throw AdminError(.tenancy(error))
            }
            return try change.plan(in: state)
        } completion: {
            reply(request.response($0.map(\.error)), to: call)
        }
    }

    private static func matches(
        _ component: DescribeClientQuotasRequest.Component,
        _ entity: Entity
    ) -> Bool {
        guard let name = entity[component.entityType] else { return false }
        switch component.matchType {
        case 0: return !name.isEmpty && component.match.map(ExactName.init) == ExactName(name)
        case 1: return name.isEmpty
        default: return true
        }
    }

    private static func describe(
        _ entity: Entity,
        _ quotas: Quotas
    ) -> DescribeClientQuotasResponse.Entry {
        DescribeClientQuotasResponse.Entry(
            entity: entity.sorted { $0.key > $1.key }.map {
                .init(entityType: $0.key, entityName: $0.value.isEmpty ? nil : $0.value)
            },
            values: keys.compactMap { key in
                quotas[key.kind].map {
                    DescribeClientQuotasResponse.Value(
                        key: key.name,
                        valueBits: Int64(bitPattern: Double($0).bitPattern)
                    )
                }
            }
        )
    }

    private static func soleUser(of entry: AlterClientQuotasRequest.Entry) -> String? {
        entry.entity.map(\.entityType) == [userEntity] ? entry.entity[0].entityName : nil
    }

    private static func entity(
        of entry: AlterClientQuotasRequest.Entry
    ) throws(AdminError) -> Entity {
        var entity = Entity()
        for part in entry.entity {
            guard part.entityType != "ip" else {
                throw AdminError(
                    .invalidRequest,
                    "ip quotas are not supported: use the cluster setting max.connections.per.ip"
                )
            }
            guard [userEntity, clientEntity].contains(part.entityType),
                part.entityName.map(UserRecord.isSound) ?? true
            else { break }
            entity[part.entityType] = part.entityName ?? ""
        }
        guard !entity.isEmpty, entity.count == entry.entity.count else {
            throw AdminError(
                .invalidRequest,
                "invalid entity: expected a user, a client-id or both, each the default or a name of "
                    + "1 to \(ControllerLimits.userNameBytesMax) bytes without control characters"
            )
        }
        return entity
    }

    private static func change(
        for entry: AlterClientQuotasRequest.Entry,
        isDryRun: Bool
    ) throws(AdminError) -> QuotaChange {
        let entity = try entity(of: entry)
        let keys = keys.filter {
            entity[clientEntity] == nil || ClientQuotas.kinds.contains($0.kind)
        }
        if let key = entry.operations.map(\.key).repeated.min() { throw AdminError.duplicate(key) }
        var (quotas, removed) = (Quotas(), [QuotaKind]())
        for operation in entry.operations {
            guard let kind = keys.first(where: { $0.name == operation.key })?.kind else {
                let known = keys.map(\.name).joined(separator: ", ")
                throw AdminError(
                    .invalidRequest,
                    "unsupported quota '\(operation.key)': use \(known)"
                )
            }
            guard !operation.remove else {
                removed.append(kind)
                continue
            }
            let number = Double(bitPattern: UInt64(bitPattern: operation.valueBits))
            guard let value = UInt64(exactly: number), value > 0 else {
                throw AdminError(
                    .invalidRequest,
                    "invalid value for \(operation.key): expected a positive integer"
                )
            }
            // As a double, Java's Long.MAX_VALUE is one more than the other APIs accept.
            quotas[kind] = min(value, UInt64(Int64.max))
        }
        return QuotaChange(
            user: entity[userEntity],
            client: entity[clientEntity],
            quotas,
            removed: removed,
            isDryRun: isDryRun
        )
    }
}

extension AlterClientQuotasRequest {
    /// The response with an error or nil for each entry.
    func response(_ errors: [AdminError?]) -> AlterClientQuotasResponse {
        AlterClientQuotasResponse(
            entries: zip(entries, errors).map { entry, error in
                AlterClientQuotasResponse.Entry(
                    errorCode: error?.code ?? .none,
                    errorMessage: error?.message,
                    entity: entry.entity.map {
                        .init(entityType: $0.entityType, entityName: $0.entityName)
                    }
                )
            }
        )
    }
}
