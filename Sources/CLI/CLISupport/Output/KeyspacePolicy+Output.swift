import MartletHost
package import MartletModel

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
