package import ArgumentParser
import MartletHost
package import MartletModel

/// The options that pin a topic or keyspace to regions.
///
/// An empty value is an error, so that an unset shell variable cannot remove a residency rule.
package struct RegionOptions: ParsableArguments {
    package init() {}

    @Option(
        name: .customLong("regions"),
        help: ArgumentHelp("The only regions that may hold replicas.", valueName: "region,...")
    )
    var regionList: String?

    @Option(help: ArgumentHelp("The region that should hold the leader.", valueName: "region"))
    package var leaderRegion: String?

    package var regions: [String]? { regionList.map(Self.split) }

    package func validate() throws {
        if regions?.contains("") == true {
            throw ValidationError("Invalid --regions: expected names separated by commas.")
        }
        if let leaderRegion, leaderRegion.isEmpty || leaderRegion.contains(",") {
            throw ValidationError("Invalid --leader-region: expected the name of one region.")
        }
    }

    /// Splits at commas, and drops the spaces around each name.
    package static func split(_ list: String) -> [String] {
        list.split(separator: ",", omittingEmptySubsequences: false).map {
            $0.split(separator: " ").joined(separator: " ")
        }
    }
}

// Topics show their placement settings in the same form as keyspaces.
extension KeyspacePolicy {
    /// Such as "3 replicas; regions eu,us; leader in eu"; nil if nothing is set.
    package var text: String? {
        var parts: [String] = []
        if replicas > 0 { parts.append(Count.of(Int(replicas), "replica")) }
        if !regions.isEmpty { parts.append("regions \(regions.joined(separator: ","))") }
        if !leaderRegion.isEmpty { parts.append("leader in \(leaderRegion)") }
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }

    package var value: OutputValue {
        [
            "replicas": .integer(replicas > 0 ? replicas : nil), "regions": .texts(regions),
            "leader_region": .optional(leaderRegion.isEmpty ? nil : leaderRegion),
        ]
    }
}
