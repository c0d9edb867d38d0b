import MartletModel
import MartletNodeRuntime
import MartletSchemas
import Testing

@testable import MartletServices

@Suite struct RegistryTests {
    private let registry = Registry()
    private let id = #"{"name":"id","type":"long"}"#
    private let optionalNote = #"{"name":"note","type":"string","default":""}"#
    private let requiredNote = #"{"name":"note","type":"string"}"#

    private var address: StoredSchema { record(name: "Address") }

    private func customer(of version: Int32) -> StoredSchema {
        let reference = SchemaReference(
            name: "Address",
            subject: SubjectName("address"),
            version: version
        )
        return record(#"{"name":"at","type":"Address"}"#, name: "Customer", references: [reference])
    }

    @Test func aSchemaHasOneIDWhateverItsSubjectAndLayout() async throws {
        var spaced = record(id)
        spaced.text = spaced.text.replacing(",", with: ",\n  ")
        #expect(try await registry.register(record(id), "a") == [1, 1])
        #expect(try await registry.register(spaced, "a") == [1, 1])
        #expect(try await registry.register(record(id, optionalNote), "b") == [1, 2])
        #expect(try await registry.register(spaced, "b") == [2, 1])
    }

    @Test func normalizingFindsAVersionThatWasRegisteredWithout() async throws {
        let one = StoredSchema(format: .json, text: #"{"type":"object","title":"A"}"#)
        let other = StoredSchema(format: .json, text: #"{"title":"A","type":"object"}"#)
        try await registry.register(one, "a")
        #expect(try await registry.register(other, "a", normalize: true) == [1, 1])
        #expect(try await registry.register(other, "a") == [2, 2])
    }

    @Test func aPlanIsRejectedAfterAnyOtherChange() async throws {
        let request = Registration(subject: SubjectName("a"), schema: record(id))
        let stale = try await request.plan(in: registry.snapshot)
        try await registry.register(address, "b")
        #expect(!registry.commit(stale.change))
        #expect(try await registry.register(record(id), "a") == [1, 2])
    }

    @Test func onlyTransitiveLevelsLookPastTheLatestVersionAndNoneAtDeletedOnes() async throws {
        for subject in ["plain", "transitive"] {
            try await registry.register(record(id), subject)
            try await registry.register(record(id, optionalNote), subject)
        }
        try registry.set(.backwardTransitive, "transitive")
        let third = record(id, requiredNote)
        #expect(await failure { try await registry.register(third, "plain") } == nil)
        #expect(
            await failure { try await registry.register(third, "transitive") }
                == .incompatibleSchema
        )
        try registry.delete("transitive", version: 1)
        #expect(try await registry.register(third, "transitive") == [3, 3])
    }

    @Test func theIDOfAPermanentlyDeletedSchemaIsNeverAssignedAgain() async throws {
        try await registry.register(record(id), "a")
        #expect(
            await failure { try registry.delete("a", permanently: true) } == .subjectNotSoftDeleted
        )
        try registry.delete("a")
        #expect(await failure { try registry.delete("a") } == .subjectSoftDeleted)
        #expect(try await registry.register(record(id), "a") == [2, 1])
        try registry.delete("a")
        try registry.delete("a", permanently: true)
        #expect(Array(registry.stored.keys) == ["registry"])
        #expect(registry.view.schemaBytes == 0 && registry.view.versionCount == 0)
        #expect(try await registry.register(record(id), "a") == [1, 2])
    }

    @Test func aSchemaStaysWhileAnotherSubjectHasItEvenSoftDeleted() async throws {
        for subject in ["a", "b"] {
            try await registry.register(record(id), subject)
            try registry.delete(subject)
        }
        try registry.delete("a", permanently: true)
        #expect(registry.view.schemas[1] != nil)
        try registry.delete("b", version: 1, permanently: true)
        #expect(registry.view.schemas[1] == nil)
    }

    @Test func aReferencedVersionOutlivesItsReferrers() async throws {
        #expect(
            await failure { try await registry.register(customer(of: 1), "c") } == .invalidSchema
        )
        try await registry.register(address, "address")
        try await registry.register(customer(of: -1), "c")
        #expect(registry.view.schemas[2]?.schema.references.map(\.version) == [1])
        #expect(await failure { try registry.delete("address") } == .referenceExists)
        try registry.delete("c")
        try registry.delete("address")
        #expect(
            await failure { try await registry.register(customer(of: 1), "d") } == .invalidSchema
        )
        #expect(
            await failure { try registry.delete("address", permanently: true) } == .referenceExists
        )
        #expect(try registry.snapshot.parsed(2).name == "Customer")
        try registry.delete("c", permanently: true)
        try registry.delete("address", permanently: true)
    }

    @Test func aSubjectThatReferencesItselfCanBeDeleted() async throws {
        try registry.set(CompatibilityLevel.none)
        try await registry.register(address, "address")
        try await registry.register(customer(of: 1), "address")
        #expect(await failure { try registry.delete("address", version: 1) } == .referenceExists)
        try registry.delete("address")
        try registry.delete("address", permanently: true)
        #expect(registry.view.schemas.isEmpty)
    }

    @Test func anImportKeepsIDsAndVersionsAndReplacesNothing() async throws {
        try await registry.register(address, "address")
        #expect(
            await failure { try await registry.register(record(id), "a", id: 9) } == .notPermitted
        )
        #expect(await failure { try registry.set(mode: .importing) } == .notPermitted)
        try registry.set(mode: .importing, force: true)
        #expect(
            try await registry.register(record(id, requiredNote), "a", id: 90, version: 7) == [
                7, 90,
            ]
        )
        #expect(try await registry.register(record(id), "a", id: 80, version: 3) == [3, 80])
        #expect(try await registry.register(record(id), "a", id: 80, version: 3) == [3, 80])
        for (id, version): (Int32?, Int32?) in [(1, 9), (91, 7), (nil, nil)] {
            let code = await failure {
                try await registry.register(record(), "a", id: id, version: version)
            }
            #expect(code == .notPermitted)
        }
        try registry.set(mode: .readWrite)
        #expect(try await registry.register(record(), "a") == [8, 91])
    }

    @Test func theHighestIDAndVersionDoNotOverflow() async throws {
        try registry.set(mode: .importing)
        try await registry.register(record(id), "a", id: .max, version: .max)
        try registry.set(mode: .readWrite)
        for subject in ["a", "b"] {
            #expect(
                await failure { try await registry.register(record(), subject) } == .notPermitted
            )
        }
    }

    @Test func aReadOnlyRegistryStillFindsWhatIsRegistered() async throws {
        try await registry.register(record(id), "a")
        try registry.set(mode: .readOnly)
        try registry.set(mode: .readWrite, "b")
        #expect(try await registry.register(record(id), "a") == [1, 1])
        #expect(await failure { try await registry.register(record(), "a") } == .notPermitted)
        #expect(await failure { try registry.delete("a") } == .notPermitted)
        #expect(await failure { try registry.set(.full) } == .notPermitted)
        #expect(await failure { try await registry.register(record(id), "b") } == nil)
        try registry.set(mode: .readOnlyOverride)
        #expect(await failure { try await registry.register(record(), "b") } == .notPermitted)
    }

    @Test func aFullSubjectRejectsVersionsAndIsDeletedInOneTransaction() async throws {
        let numbers = 1...RegistryLimits.versionsPerSubject
        let versions = numbers.map { #"{"deleted":true,"id":\#($0),"version":\#($0)}"# }
        registry.put(
            "subjects/a",
            #"{"settings":{},"versions":[\#(versions.joined(separator: ","))]}"#
        )
        #expect(await failure { try await registry.register(record(), "a") } == .notPermitted)
        let plan = try Deletion(subject: SubjectName("a"), isPermanent: true).planSubject(
            in: registry.view
        )
        #expect(plan.change?.removed.count == numbers.count && registry.commit(plan.change))
    }

    @Test func subjectsAreComparedByTheirBytesAndValidated() async throws {
        try await registry.register(record(id), "caf\u{e9}")
        #expect(registry.view[SubjectName("cafe\u{301}")].versions.isEmpty)
        for name in ["", "a\nb", ":.staging:orders", "*", String(repeating: "é", count: 257)] {
            #expect(
                await failure { try await registry.register(record(), name) } == .invalidSubject
            )
        }
    }

    /// These bytes are stored in users' clusters and backups, and every later version must read them.
    @Test func theStoredFormatOfFeatureLevel10() async throws {
        let fixture = [
            "registry": #"{"lastID":2,"settings":{"compatibility":"FULL"}}"#,
            "schemas/1": #"{"format":"AVRO","references":[]}"# + "\n"
                + #"{"type":"record","name":"Address","fields":[]}"#,
            "schemas/2":
                #"{"format":"AVRO","references":[{"name":"Address","subject":"address","version":1}]}"#
                + "\n"
                + #"{"type":"record","name":"Customer","fields":[{"name":"at","type":"Address"}]}"#,
            "subjects/address":
                #"{"settings":{"mode":"READONLY"},"versions":[{"deleted":false,"id":1,"version":1}]}"#,
            "subjects/a/b": #"{"settings":{},"versions":[{"deleted":true,"id":2,"version":1}]}"#,
        ]
        try registry.set(.full)
        try await registry.register(address, "address")
        try await registry.register(customer(of: 1), "a/b")
        try registry.delete("a/b")
        try registry.set(mode: .readOnly, "address")
        #expect(registry.stored == fixture)

        let restored = Registry()
        for (key, value) in fixture { restored.put(key, value) }
        #expect(try await restored.register(customer(of: 1), "a/b") == [2, 2])
    }

    @Test func entriesThatAnAdminDamagedGiveErrorsAndBlockNothingElse() async throws {
        let loop = #"{"format":"AVRO","references":[{"name":"A","subject":"loop","version":1}]}"#
        for key in ["registry", "subjects/a", "schemas/1", "schemas/01", "other"] {
            registry.put(key, "{")
        }
        registry.put("schemas/5", loop + "\n\"A\"")
        registry.put(
            "subjects/loop",
            #"{"settings":{},"versions":[{"deleted":false,"id":5,"version":1}]}"#
        )
        #expect(await failure { try registry.snapshot.parsed(5) } == .invalidSchema)
        #expect(try await registry.register(record(), "a") == [1, 6])
    }

    @Test func eachStrategyAcceptsOnlyItsOwnSubjects() async throws {
        try await registry.register(record(name: "A"), "orders-value")
        try await registry.register(record(name: "shop.B"), "shop.B")
        try await registry.register(record(name: "shop.C"), "orders-shop.C")
        func accepted(_ strategy: SubjectNameStrategy, isKey: Bool = false) -> [Int32] {
            (0...4).filter {
                let query = SchemaIDQuery(id: $0, isKey: isKey, strategy: strategy)
                return registry.snapshot.isRegistered(query, for: "orders")
            }
        }
        #expect(SubjectNameStrategy.allCases.map { accepted($0) } == [[1], [2], [3]])
        #expect(accepted(.topicName, isKey: true) == [])
        try registry.delete("orders-value")
        #expect(accepted(.topicName) == [])
    }
}
