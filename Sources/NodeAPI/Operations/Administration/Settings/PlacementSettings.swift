public import MartletController

extension TopicSettingDefinition {
    /// The settings that the controller reads as a `PlacementPolicy`.
    static let ofPlacement: [TopicSettingDefinition] = [
        TopicSettingDefinition(
            name: PlacementPolicy.replicasSetting,
            kind: .string,
            defaultValue: PlacementPolicy.automaticReplicas,
            documentation:
                "The number of replicas; 'auto' is 3, or all nodes if there are fewer. Setting it "
                + "also ends manual assignments.",
            rule: { text in
                text == PlacementPolicy.automaticReplicas
                    ? nil : number(1...Int64(Controller.nodesMax))(text).map { $0 + ", or auto" }
            },
            effect: .placement
        ),
        TopicSettingDefinition(
            name: PlacementPolicy.regionsSetting,
            kind: .list,
            defaultValue: "",
            documentation: "The only regions that may hold replicas; empty allows every node.",
            rule: { text in
                let names = text.split(separator: ",", omittingEmptySubsequences: false)
                return text.isEmpty || names.allSatisfy(RegionName.isValid)
                    ? nil : "expected a list of region names, each \(RegionName.rule)"
            },
            effect: .placement
        ),
        TopicSettingDefinition(
            name: PlacementPolicy.leaderRegionSetting,
            kind: .string,
            defaultValue: "",
            documentation: "The region that leads the partitions whenever it has a live replica.",
            rule: {
                $0.isEmpty || RegionName.isValid($0) ? nil : "expected \(RegionName.rule)"
            },
            effect: .placement
        ),
    ]

    static func isOfPlacement(_ name: String) -> Bool { ofPlacement.contains { $0.name == name } }
}

extension ClusterSetting {
    static let controlVoters = ClusterSetting(
        name: ControlVoters.setting,
        kind: .int,
        defaultValue: "\(ControlVoters.countDefault)",
        documentation:
            "The most members that vote in the control group, and in each keyspace without a "
            + "replica count of its own. With 7, coordinators have as many replicas.",
        rule: oneOf(
            "\(ControlVoters.countDefault)",
            "\(ControlVoters.countMax)"
        )
    )

    /// The settings that the controller reads as `BalancerSettings`.
    static let ofBalancer: [ClusterSetting] = [
        ClusterSetting(
            name: BalancerSettings.enableSetting,
            kind: .boolean,
            defaultValue: "true",
            documentation: "Whether the cluster starts moves to repair and balance its placement.",
            rule: oneOf("false", "true")
        ),
        ClusterSetting(
            name: BalancerSettings.deadNodeTimeoutSetting,
            kind: .long,
            defaultValue: "\(BalancerSettings().deadNodeTimeoutMilliseconds)",
            documentation:
                "How long a node must be down before its replicas are rebuilt elsewhere.",
            rule: number(1_000...Int64.max)
        ),
        ClusterSetting(
            name: BalancerSettings.movesPerNodeSetting,
            kind: .int,
            defaultValue: "\(BalancerSettings().movesPerNode)",
            documentation:
                "The most replicas that arrive at one node at a time; repairs may double it.",
            rule: number(1...1_000)
        ),
        ClusterSetting(
            name: BalancerSettings.minBytesSetting,
            kind: .long,
            defaultValue: "\(BalancerSettings().minBytes)",
            documentation: "The least difference between two nodes' data sizes that is rebalanced.",
            rule: number(1...Int64.max)
        ),
        ClusterSetting(
            name: BalancerSettings.minLoadSetting,
            kind: .long,
            defaultValue: "\(BalancerSettings().minLoad)",
            documentation:
                "The least excess of a node's load per second over the mean that is rebalanced.",
            rule: number(1...Int64.max)
        ),
        ClusterSetting(
            name: BalancerSettings.loadIntervalSetting,
            kind: .long,
            defaultValue: "\(BalancerSettings().loadIntervalMilliseconds)",
            documentation:
                "How often load is measured and rebalanced; it must last for five intervals.",
            rule: number(100...3_600_000)
        ),
    ]
}

extension ClusterSettings {
    /// Describes a setting of a topic.
    ///
    /// The replication factor appears as a default, so that MirrorMaker does not copy it to other clusters.
    public func describe(_ definition: TopicSettingDefinition, of topic: TopicRecord) -> ConfigEntry
    {
        var entry = describe(definition, override: topic.setting(definition.name))
        if definition.name == PlacementPolicy.replicasSetting, let factor = topic.replicationFactor
        {
            entry.value = "\(factor)"
        }
        return entry
    }
}
