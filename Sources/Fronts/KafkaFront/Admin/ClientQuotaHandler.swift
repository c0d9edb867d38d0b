internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Serves the client quota APIs (KIP-546) for the users of the caller's tenant, on the home shard.
///
/// Client IDs and addresses cannot have quotas: any client can choose them, or share them with another tenant.
struct ClientQuotaHandler: RequestHandler {
    private static let userEntity = "user"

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
            types.allSatisfy([Self.userEntity, "client-id", "ip"].contains)
        else {
            let response = DescribeClientQuotasResponse(
                errorCode: .invalidRequest,
                errorMessage: "invalid filter: name each of user, client-id and ip at most once",
                entries: nil
            )
            return reply(response, to: call)
        }
        let entries = call.scope.tenant.userQuotas.filter { entry in
            // A strict filter matches only entities that have no other types than its own.
            (!request.strict || !types.isEmpty)
                && request.components.allSatisfy { Self.matches($0, user: entry.user) }
        }
        reply(
            DescribeClientQuotasResponse(errorMessage: nil, entries: entries.map(Self.describe)),
            to: call
        )
    }

    func alterQuotas(_ request: AlterClientQuotasRequest, _ call: Call) {
        let names = request.entries.compactMap { $0.entity.first?.entityName }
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
            if let name = entry.entity.first?.entityName,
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
        user: String
    ) -> Bool {
        guard component.entityType == userEntity else { return false }
        switch component.matchType {
        case 0:
            return user != UserQuotas.everyUser
                && component.match.map(ExactName.init) == ExactName(user)
        case 1: return user == UserQuotas.everyUser
        default: return true
        }
    }

    private static func describe(_ entry: UserQuotas) -> DescribeClientQuotasResponse.Entry {
        let name = entry.user == UserQuotas.everyUser ? nil : entry.user
        return DescribeClientQuotasResponse.Entry(
            entity: [.init(entityType: userEntity, entityName: name)],
            values: keys.compactMap { key in
                entry.quotas[key.kind].map {
                    DescribeClientQuotasResponse.Value(
                        key: key.name,
                        valueBits: Int64(bitPattern: Double($0).bitPattern)
                    )
                }
            }
        )
    }

    private static func change(
        for entry: AlterClientQuotasRequest.Entry,
        isDryRun: Bool
    ) throws(AdminError) -> QuotaChange {
        guard entry.entity.count == 1, let entity = entry.entity.first,
            entity.entityType == userEntity,
            entity.entityName.map(UserRecord.isSound) ?? true
        else {
            throw AdminError(
                .invalidRequest,
                "quotas apply to one user or the default user, not to client IDs or addresses"
            )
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
        let user = entity.entityName ?? UserQuotas.everyUser
        return QuotaChange(user: user, quotas, removed: removed, isDryRun: isDryRun)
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
