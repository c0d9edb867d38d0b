import ArgumentParser
import MartletModel
import MartletNodeSettings
import Testing

@testable import Martlet
@testable import MartletCLISupport
@testable import MartletClusterCommands

struct TenantCommandTests {
    private static func options(_ line: String) throws -> ACLOptions {
        try ACLOptions.parse(line.split(separator: " ").map(String.init))
    }

    @Test(
        arguments: [
            ("write-rate=10MiB", 10 << 20, "10MiB/s"), ("Write_Rate = 5 MB/s", 5_000_000, "5MB/s"),
            ("producer_byte_rate=1025", 1_025, "1025B/s"), ("request-rate=500/s", 500, "500/s"),
            ("storage=2tb", 2_000_000_000_000, "2TB"), ("partitions=1024", 1_024, "1024"),
        ] as [(String, UInt64, String)]
    )
    func quotasAreReadAndShownExactly(_ argument: String, value: UInt64, shown: String) throws {
        let limit = try #require(QuotaArgument.limits([argument]).first)
        #expect(limit.value == value)
        #expect(QuotaArgument.text(of: limit) == shown)
        #expect(try QuotaArgument.limits(["\(limit.name)=\(shown)"]) == [limit])
    }

    @Test(arguments: [
        "", "=", "storage", "storage=", "storage=0", "storage=-1", "storage=10M", "storage=1.5GiB",
        "storage=1GiB/s", "read-rate=10Mb/s", "watches=1,000", "watches=1KB", "speed=1",
        "storage=99999999999TB",
    ])
    func ambiguousQuotasAreRejected(_ argument: String) {
        #expect(throws: CLIError.self) { try QuotaArgument.limits([argument]) }
    }

    @Test func rolesExpandPerResourceType() throws {
        let acls = try Self.options("--allow User:bob --consumer --topic a --group g --host 0::1")
            .acls()
        #expect(
            acls.map { "\($0.user) \($0.operation) \($0.resourceName) \($0.host)" }
                == ["bob read a ::1", "bob describe a ::1", "bob read g ::1"]
        )
    }

    @Test(arguments: [
        "--topic a --producer", "--deny b --producer", "--deny b --topic a",
        "--deny b --topic a* --producer", "--deny b --topic * --prefix --producer",
        "--deny b --group g --operation write", "--deny b --keyspace k --consumer",
        "--deny b --topic a --operation raed", "--deny b --topic a --producer --host 192.0.2.1/24",
        "--deny b --topic a,,b --producer",
    ])
    func aclsThatWouldMatchNothingAreRejected(_ line: String) {
        #expect(throws: (any Error).self) { try Self.options(line).acls() }
    }

    @Test(arguments: [
        ("--allow bob", true), ("--allow acme/bob --topic a --prefix", true), ("--deny bob", false),
        ("--topic a", false), ("--allow *", false), ("--operation READ", true),
        ("--producer", false),
        ("--consumer", true), ("--host 192.0.2.7", false),
    ])
    func filtersCompareAsWritten(_ line: String, matches: Bool) throws {
        let acl = try Self.options("--allow bob --topic a --prefix --operation read").acls()[0]
        #expect(try Self.options(line).filter()(acl, "acme") == matches)
    }
}
