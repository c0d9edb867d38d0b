import MartletController
import MartletGroups
import MartletModel
import MartletStorage
import Testing

struct TenancyCodecTests {
    private static let acl = ACLBinding(
        .keyspace,
        "app-",
        pattern: .prefixed,
        principal: "User:ann",
        host: "10.0.0.1",
        operation: .read,
        isAllowed: false
    )

    private static let changes: [TenancyChange] = [
        .authenticationSet(isRequired: true, admins: ["root"]),
        .tenantCreated("gone", admins: [], regions: [], quotas: Quotas()),
        .tenantDeleted("gone"),
        .tenantCreated(
            "acme",
            admins: ["admin"],
            regions: [],
            quotas: Quotas([.storageBytes: 1 << 40])
        ),
        .tenantUpdated("acme", admins: ["admin", "bob"], regions: nil),
        .tenantUpdated("acme", admins: nil, regions: []),
        .tenantSuspended("acme", true),
        .aclsCreated(TenantID(2), [acl]),
        .aclsDeleted(
            TenantID(2),
            [
                ACLFilter(includesKeyspaces: false),
                ACLFilter(
                    type: .topic,
                    pattern: .match,
                    name: "a",
                    principal: "User:b",
                    host: "*",
                    operation: .all,
                    isAllowed: true
                ),
            ]
        ),
        .quotasSet(TenantID(2), user: "ann", Quotas([.watches: 7]), removed: [.connections]),
        .quotasSet(.default, user: nil, Quotas([.requestsPerSecond: 9]), removed: []),
    ]

    /// The snapshot after all the changes, as feature level 8 wrote it.
    private static let fixture = """
        AAEMYWNtZS9kZWZhdWx0AQQAAAAAAAABAQAAAAAAAAAAAQpodHRwOi8vYToxAAEEAAAAAAAAAQEAAAAAAAAAAAAA\
        AAAAAAAAAAAAAAEBAAAAAAAAAAAAAQEAAAAAAAAAAAAAAAALAQIAAAACAAAAAAdkZWZhdWx0AAEEcm9vdAAAAQEJ\
        AAIAAAAEYWNtZQECBWFkbWluA2JvYgABZARhcHAtBAhVc2VyOmFubggxMC4wLjAuMQMAAQaAgICAgCABA2FubgEF\
        Bw==
        """

    private func image(isPlacementEnabled: Bool) -> MetadataImage {
        var controller = Controller()
        _ = controller.apply(
            .membersFounded([MemberRecord(id: NodeID(1), peerURLs: ["http://a:1"])])
        )
        if isPlacementEnabled { _ = controller.apply(.nodeLocated(NodeID(1), region: "")) }
        for change in Self.changes { _ = controller.apply(.tenancyChanged(change)) }
        #expect(controller.image.tenancy.version == Self.changes.count)
        return controller.image
    }

    @Test(arguments: changes) func recordsRoundTripAndTruncatedOnesFail(
        change: TenancyChange
    ) throws {
        let (kind, body) = ClusterRecord.tenancyChanged(change).command
        #expect(try ClusterRecord(kind, decoding: body) == .tenancyChanged(change))
        #expect(CommandCatalog()[kind] == .previousRelease)
        for count in 0..<body.count {
            #expect(throws: DecodeError.self) { try ClusterRecord(kind, decoding: body[0..<count]) }
        }
    }

    @Test(arguments: [false, true]) func snapshotsRoundTrip(isPlacementEnabled: Bool) throws {
        let image = image(isPlacementEnabled: isPlacementEnabled)
        #expect(try MetadataImage(decoding: image.encoded) == image)
    }

    @Test func groupsRevocationsAndRangesNeedLevel13AndSurviveSnapshots() throws {
        let range = ACLBinding(
            .topic,
            "t",
            principal: "Group:g",
            host: "10.0.0.0/8",
            operation: .read
        )
        let ended = Revocation(
            CredentialID(.session, expiresAt: 9, digest: "d"),
            at: 1,
            loggingOut: "ann",
            coversEarlier: true
        )
        let changes: [TenancyChange] = [
            .aclsCreated(.default, [range]), .accessChanged(.default, .revoked(ended)),
            .accessChanged(.default, .groupSet(UserGroup("g", members: ["ann"]))),
        ]
        var controller = Controller()
        // An earlier release logged such a record, and then rejected it.
        _ = controller.apply(
            try ClusterRecord(
                .changeTenancy,
                decoding: ClusterRecord.tenancyChanged(changes[0]).command.1
            )
        )
        #expect(controller.image.tenancy == Tenancy())
        for change in changes {
            let (kind, body) = ClusterRecord.tenancyChanged(change).command
            #expect(CommandCatalog()[kind] == .previousRelease)
            _ = controller.apply(try ClusterRecord(kind, decoding: body))
        }
        let image = controller.image
        #expect(
            image.tenancy.version == 3 && image.tenancy.defaultTenant.access.revocations == [ended]
        )
        let fixture = """
            AAAAAP8DAAAAAAAAAAAAAAAAAAAAAAAAAOkHAwAAAAAAAQAAAAAHZGVmYXVsdAIAAAECAXQDB0dyb3VwOmcK\
            MTAuMC4wLjAvOAMBAAABAWcBA2FubgEqc2Vzc2lvbi05LTAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAw\
            MDY0AQEDYW5uAQ==
            """
        #expect(Base64.encode(image.encoded).text == fixture)
        #expect(try MetadataImage(decoding: image.encoded) == image)
    }

    @Test func deletionsOfUsersAndTenantsKeepTheirBytes() throws {
        var controller = Controller()
        _ = controller.apply(
            .membersFounded([MemberRecord(id: NodeID(1), peerURLs: ["http://a:1"])])
        )
        let group = TenancyChange.accessChanged(
            .default,
            .groupSet(UserGroup("g", members: ["bob"]))
        )
        for change in Self.changes + [group] { _ = controller.apply(.tenancyChanged(change)) }
        let commands: [(ClusterRecord, [UInt8])] = [
            (.ownerDeleted(.user("bob"), at: 300), [0, 3, 0x62, 0x6f, 0x62, 0xac, 2]),
            (.ownerDeleted(.tenant("acme"), at: 301), [1, 4, 0x61, 0x63, 0x6d, 0x65, 0xad, 2]),
        ]
        for (record, bytes) in commands {
            let (kind, body) = record.command
            #expect(kind.rawValue == 117 && body.array == bytes)
            #expect(CommandCatalog()[kind] == .safeDefaults)
            #expect(try ClusterRecord(kind, decoding: ByteSlice(bytes)) == record)
            _ = controller.apply(record)
        }
        let fixture = """
            AAAAAP8DAAAAAAAAAAAAAAAAAAAAAAAAAOkHAwAAAAAAAQAAAAAHZGVmYXVsdAIAAAECAXQDB0dyb3VwOmcK\
            MTAuMC4wLjAvOAMBAAABAWcBA2FubgI2dXNlci00NTAzNTk5NjI3MzcwNDk2LTgxYjYzN2Q4ZmNkMmM2ZGE2\
            MzU5ZTY5NjMxMTNhMTE3rAIAADh0ZW5hbnQtNDUwMzU5OTYyNzM3MDQ5Ni04MjJiMzNhZDg3YzE0OGEwYTIw\
            YTViYTdjZDVlYmNhYa0CAAA=
            """
        let bytes = try #require(Base64.decode(Array(fixture.utf8)))
        let image = try MetadataImage(decoding: ByteSlice(bytes))
        let stored = image.tenancy.defaultTenant.access.revocations
        #expect(Set(stored.map(\.credential.kind)) == [.user, .tenant])
        #expect(stored == controller.image.tenancy.defaultTenant.access.revocations)
        #expect(Base64.encode(image.encoded).text == fixture)
    }

    @Test func aSnapshotWithClientQuotasOpens() throws {
        let fixture = """
            AAAAAP8DAAAAAAAAAAAAAAAAAAAAAAAAAOkHAQAAAAAAAQAA\
            AAAHZGVmYXVsdAQAAAAAAAEBA2FubgNldGwBAwk=
            """
        let bytes = try #require(Base64.decode(Array(fixture.utf8)))
        let image = try MetadataImage(decoding: ByteSlice(bytes))
        let entry = ClientQuotas(
            .init(user: "ann", client: "etl"),
            Quotas([.readBytesPerSecond: 9])
        )
        #expect(image.tenancy.defaultTenant.clientQuotas == [entry])
        #expect(Base64.encode(image.encoded).text == fixture)
    }

    @Test func aLevel8SnapshotOpens() throws {
        let image = image(isPlacementEnabled: true)
        let bytes = try #require(
            Base64.decode(Array(Self.fixture.utf8)),
            "\(Base64.encode(image.encoded))"
        )
        #expect(try MetadataImage(decoding: ByteSlice(bytes)) == image)
    }
}
