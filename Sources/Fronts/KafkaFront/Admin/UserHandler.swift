internal import MartletController
internal import MartletCryptography
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Serves the SCRAM credential APIs (KIP-554) on the home shard.
///
/// Clients send salted passwords, never the passwords themselves. Names are relative to the caller's tenant,
/// so a cluster admin can also change `acme/alice`.
struct UserHandler: RequestHandler {
    unowned let context: HandlerContext

    func describeUsers(_ request: DescribeUserSCRAMCredentialsRequest, _ call: Call) {
        let prefixCount = call.scope.topicPrefix.count
        let users = (shard.metadata?.users(of: call.scope.tenant) ?? []).map {
            UserRecord(
                name: String(decoding: $0.name.utf8.dropFirst(prefixCount), as: UTF8.self),
                credentials: $0.credentials
            )
        }
        let table = UserTable(users: users)
        // No list and an empty one mean all.
        let wanted = (request.users ?? []).map { ExactName($0.name) }
        let repeated = wanted.repeated
        var response = DescribeUserSCRAMCredentialsResponse(errorMessage: nil)
        response.users =
            wanted.isEmpty
            ? table.users.map { describe($0) }
            : wanted.once.map(\.text).map { name in
                guard !repeated.contains(ExactName(name)) else {
                    return failed(name, .duplicateResource, "'\(name)' is named more than once")
                }
                guard let user = table[name] else {
                    return failed(name, .resourceNotFound, "user '\(name)' does not exist")
                }
                return describe(user)
            }
        reply(response, to: call)
    }

    private func describe(
        _ user: UserRecord
    ) -> DescribeUserSCRAMCredentialsResponse.User {
        DescribeUserSCRAMCredentialsResponse.User(
            name: user.name,
            errorMessage: nil,
            credentials: user.credentials.map {
                DescribeUserSCRAMCredentialsResponse.Credential(
                    mechanism: Int8($0.mechanism.rawValue),
                    iterations: Int32($0.iterations)
                )
            }
        )
    }

    private func failed(
        _ name: String,
        _ code: KafkaErrorCode,
        _ message: String
    ) -> DescribeUserSCRAMCredentialsResponse.User {
        DescribeUserSCRAMCredentialsResponse.User(
            name: name,
            errorCode: code,
            errorMessage: message
        )
    }

    func alterUsers(_ request: AlterUserSCRAMCredentialsRequest, _ call: Call) {
        let named = request.deletions.map(\.name) + request.upsertions.map(\.name)
        let names = named.once { ExactName($0) }
        guard named.count <= Limits.usersAlteredAtOnceMax else {
            return reply(AlterUserSCRAMCredentialsResponse(users: names.map(tooMany)), to: call)
        }
        let deletionsByName = Dictionary(grouping: request.deletions, by: \.name)
        let upsertionsByName = Dictionary(grouping: request.upsertions, by: \.name)
        MetadataProposer(context: context, call: call).perform(each: names) { name, state in
            try change(of: name, deletionsByName[name] ?? [], upsertionsByName[name] ?? []).plan(
                in: state
            )
        } completion: { results in
            let users = zip(names, results.map(\.error)).map { name, error in
                AlterUserSCRAMCredentialsResponse.User(
                    name: name,
                    errorCode: error?.code ?? .none,
                    errorMessage: error?.message
                )
            }
            reply(AlterUserSCRAMCredentialsResponse(users: users), to: call)
        }
    }

    private func tooMany(_ name: String) -> AlterUserSCRAMCredentialsResponse.User {
        AlterUserSCRAMCredentialsResponse.User(
            name: name,
            errorCode: .policyViolation,
            errorMessage: "a request can change at most \(Limits.usersAlteredAtOnceMax) users"
        )
    }

    private func change(
        of name: String,
        _ deletions: [AlterUserSCRAMCredentialsRequest.Deletion],
        _ upsertions: [AlterUserSCRAMCredentialsRequest.Upsertion]
    ) throws -> ChangeCredentials {
        let spellings = deletions.map(\.name) + upsertions.map(\.name)
        if let error = TenancyError(lookalikeOf: name, among: spellings) {
            throw AdminError(.tenancy(error))
        }
        let numbers = deletions.map(\.mechanism) + upsertions.map(\.mechanism)
        guard numbers.allSatisfy({ SCRAMMechanism($0) != nil }) else {
            throw AdminError(
                .unsupportedSASLMechanism,
                "unsupported mechanism: expected SCRAM-SHA-256 (1) or SCRAM-SHA-512 (2)"
            )
        }
        guard Set(numbers).count == numbers.count else {
            throw AdminError(.duplicateResource, "a mechanism of '\(name)' is named more than once")
        }
        return ChangeCredentials(
            of: name,
            upsertions.compactMap(credential),
            removed: deletions.compactMap { SCRAMMechanism($0.mechanism) }
        )
    }

    private func credential(
        _ upsertion: AlterUserSCRAMCredentialsRequest.Upsertion
    ) -> SCRAMCredential? {
        SCRAMMechanism(upsertion.mechanism).map { mechanism in
            SCRAMCredential(
                mechanism: mechanism,
                iterations: Int(upsertion.iterations),
                salt: upsertion.salt,
                saltedPassword: upsertion.saltedPassword
            )
        }
    }
}

extension SCRAMMechanism {
    fileprivate init?(_ number: Int8) {
        guard let number = UInt8(exactly: number) else { return nil }
        self.init(rawValue: number)
    }
}
