import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletOperations

struct MetadataMemoryTests {
    enum Entry: CaseIterable {
        case membership, userQuota, clientQuota, admin, revocation, logout

        var memory: MetadataMemory {
            self == .revocation ? .revocations : self == .logout ? .logouts : .users
        }

        func change(
            _ number: Int,
            at time: Int64 = 0,
            in tenant: TenantID = .default
        ) -> TenancyChange {
            let (name, quotas) = ("name-\(number)", Quotas([.requestsPerSecond: 1]))
            let id = CredentialID(.token, expiresAt: time, digest: ByteSlice(name))
            switch self {
            case .membership:
                return .accessChanged(.default, .groupSet(UserGroup(name, members: ["a", "b"])))
            case .userQuota: return .quotasSet(.default, user: name, quotas, removed: [])
            case .clientQuota:
                let entry = ClientQuotas(.init(user: nil, client: name), quotas)
                return .clientQuotasSet(.default, entry, removed: [])
            case .admin:
                let admins = (0...number).map { "\($0)" + String(repeating: "x", count: 100) }
                return .tenantUpdated("default", admins: admins, regions: nil)
            case .revocation, .logout:
                let user = self == .logout ? name : nil
                return .accessChanged(
                    tenant,
                    .revoked(Revocation(id, at: time, loggingOut: user))
                )
            }
        }
    }

    /// A node with 8 KiB for users, and 2 KiB each for revocations and logouts.
    private let broker = Broker(isRegistered: false)

    init() { broker.register(replicaCapacity: 8) }

    /// Proposes the change as an admin of the tenant, or else of the cluster.
    private func admit(_ change: TenancyChange, in tenant: TenantID? = nil) throws -> Bool {
        let authority = CallAuthority(
            identity: Identity(tenant: tenant ?? .default, user: "root"),
            host: "127.0.0.1",
            isClusterAdmin: tenant == nil,
            isTenantAdmin: true,
            hasRootRole: false,
            permissions: nil
        )
        let shares = try #require(MetadataShares(of: authority, on: broker.shard))
        defer { shares.release() }
        let room = TrashRoom(try #require(broker.shard.metadata), of: authority.identity.tenant)
        guard (try? shares.reserve(for: .tenancyChanged(change), in: room)) != nil else {
            return false
        }
        broker.shard.propose(.tenancyChanged(change))
        broker.turn()
        return true
    }

    @Test(arguments: Entry.allCases) func eachKindOfEntryStopsAtItsBudget(entry: Entry) throws {
        let count = try (0..<80).prefix { try admit(entry.change($0)) }.count
        let gauge = entry.memory.gauge(in: try #require(broker.shard.metadata))
        #expect(count < 80 && (0..<300).contains(gauge.limitBytes - gauge.heldBytes(nil)))
        #expect(try admit(entry.change(0)))
        // A full budget of revocations makes room by forgetting those that have expired.
        let time: Int64 = entry == .revocation ? 1 << 40 : 0
        #expect(try admit(Entry.revocation.change(99, at: time)))
    }

    @Test(arguments: [Entry.revocation, .logout])
    func aTenantCanRevokeAHundredCredentialsAlthoughTheBudgetIsFull(entry: Entry) throws {
        broker.change(.authenticationSet(isRequired: true, admins: ["root"]))
        broker.change(.tenantCreated("acme", admins: ["root"], regions: [], quotas: Quotas()))
        let acme = try broker.tenant("acme")
        #expect(try (0..<80).prefix { try admit(entry.change($0)) }.count < 80)
        let admitted = try (0..<120).prefix { try admit(entry.change($0, in: acme), in: acme) }
        #expect(admitted.count == 100)
    }

    private func setPassword(of name: String, _ client: Client) throws -> KafkaErrorCode? {
        let upsertion = AlterUserSCRAMCredentialsRequest.Upsertion(
            name: name,
            mechanism: 1,
            iterations: 4_096,
            salt: "salt",
            saltedPassword: "salted"
        )
        let response: AlterUserSCRAMCredentialsResponse = try client.ask(
            AlterUserSCRAMCredentialsRequest(deletions: [], upsertions: [upsertion]),
            version: 0
        )
        return response.errorCodes.first
    }

    @Test func usersStopAtTheBudgetAndCanStillChangeTheirPasswords() throws {
        let client = Client(broker)
        let count = try (10..<30).count { try setPassword(of: "u\($0)", client) == nil }
        #expect(count == 14)
        #expect(try setPassword(of: "u10", client) == nil)
        let image = try #require(broker.shard.metadata)
        #expect(MetadataMemory.users.gauge(in: image).heldBytes(nil) == 14 * 563)
    }
}
