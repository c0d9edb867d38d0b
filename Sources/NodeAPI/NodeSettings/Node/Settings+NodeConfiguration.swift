internal import MartletController
internal import MartletGroups

extension Settings {
    /// Validates the settings.
    ///
    /// It reads no certificate and does not touch the data directory. `available` is the memory that
    /// the system allows the process.
    public func nodeConfiguration(
        available: MemoryLimit = .unlimited
    ) throws(CLIError) -> NodeConfiguration {
        let membership = try MembershipPlan(self)
        let plan = try ListenerPlan(self, peer: membership.peer)
        var node = NodeConfiguration(
            name: membership.name,
            dataDirectory: membership.dataDirectory,
            listeners: plan.listeners,
            peer: membership.peer,
            members: membership.members,
            log: try LogSettings(self[.logLevel], self[.logFormat])
        )
        node.clientURLs = plan.clientURLs
        node.peerAddresses = membership.peerAddresses
        node.peerURLHost = membership.peerURLHost
        node.peerAdvertised = membership.peerAdvertised
        node.peerTLS = membership.peerTLS
        node.markerFile = try markerFile(outside: membership.dataDirectory)
        node.clusterToken = membership.clusterToken
        node.join = membership.join
        node.joinsByTLS = membership.joinsByTLS
        node.etcdBootstrap = membership.etcdBootstrap
        node.warnings = warnings + membership.warnings + plan.warnings
        node.settingRows = rows
        node.rack = self[.rack]?.text ?? ""
        node.region = try region()
        node.holdsFeatureLevel = try self[.holdFeatureLevel]?.boolean() ?? false
        node.forcesNewCluster = try self[.forceNewCluster]?.boolean() ?? false
        node.recreatesLostPartitions = try self[.recreateLostPartitions]?.boolean() ?? false
        node.tlsRestrictions = try TLSRestrictions(self)
        node.anonymousAccess = try AnonymousAccess(self)
        try node.readAllowPlaintext(from: self)
        node.adminAPI = try AdminAPISettings(self)
        node.authority = try AuthoritySettings(self)
        node.initialAdminPasswordFile = try self[.initialAdminPasswordFile].map(path)
        node.dns = try DNSSettings(self)
        node.oidc = try OIDCSettings(self)
        node.sharedObjectStore = try ObjectStoreSettings(.objectStore, in: self)
        node.ownBackupStore = try ObjectStoreSettings(.backupStore, in: self)
        node.backupSchedule = try BackupSchedule(self)
        for file in items(.backupOldKeyFile) { node.oldBackupKeyFiles.append(try path(file)) }
        let stores = [node.sharedObjectStore, node.ownBackupStore]
        try ObjectStoreSettings.checkBucketSettings(self, areUsedBy: stores)
        node.wrappingKey = try wrappingKeySource()
        node.joinsUnencrypted = try self[.joinUnencrypted]?.boolean() ?? false
        node.allowsUnreliableSync =
            try self[.allowUnreliableSync]?.boolean() ?? (style == .development)
        node.historyRetention = try historyRetention()
        node.progressNanoseconds = try progressNanoseconds()
        node.kafkaSessionNanoseconds =
            try self[.kafkaSessionLifetime]?.nanoseconds(atLeast: "10s", example: "1h")
        node.usageIntervalNanoseconds =
            try self[.usageInterval]?.nanoseconds(atLeast: "250ms", example: "15s")
        node.xdsCertificateNanoseconds =
            try self[.xdsCertificateLifetime]?.nanoseconds(atLeast: "4s", example: "1h")
        node.metricsNamesMax = try self[.metricsMaxNames]?.integer(in: 0...100_000, example: 5_000)
        node.hasPublicMetricNames = try self[.metricsPublicNames]?.boolean() ?? false
        try readEtcdSettings(into: &node)
        try readLimits(into: &node)
        try readMemory(into: &node, available: available)
        try readTiming(into: &node)
        try readTracing(into: &node)
        if style != .etcd { try checkPrerequisites(of: node) }
        return node
    }

    /// Fails for a setting that tunes something which the node does not run.
    ///
    /// A port that is turned off by name, as with `--resp=`, leaves the settings of a shared file valid.
    private func checkPrerequisites(of node: NodeConfiguration) throws(CLIError) {
        func has(_ port: Setting) -> Bool {
            self[port] != nil || node.listeners.contains { $0.service.rawValue == port.name }
        }
        let hasTLS = node.peerTLS != nil || node.listeners.contains { $0.tls != nil }
        let hasAPI = has(.http) && node.adminAPI.mode != .off
        let rules: [(settings: [Setting], needs: String, isMet: Bool)] = [
            ([.tlsMinVersion, .tlsMaxVersion, .cipherSuites], "--cert-file", hasTLS),
            ([.certificateHost, .certificateLifetime], "--ca-dir", node.authority != nil),
            ([.cacheMemory, .cacheEviction], "--resp", has(.resp)),
            ([.dnsDomain], "--dns", has(.dns)),
            ([.resolveDomains], "--dns or --xds", has(.dns) || has(.xds)),
            ([.xdsCertificateLifetime], "--xds", has(.xds)),
            ([.kafkaSessionLifetime], "--kafka", has(.kafka)),
            ([.adminQueries], "the admin API", hasAPI || node.adminAPI.concurrentQueries == 0),
        ]
        for rule in rules where !rule.isMet {
            guard let value = rule.settings.compactMap(nonEmpty).first else { continue }
            throw CLIError(
                failure: "\(value.label) requires \(rule.needs)",
                cause: "it would have no effect on this node",
                fix: "add \(rule.needs), or remove \(value.label)"
            )
        }
    }

    private func readEtcdSettings(into node: inout NodeConfiguration) throws(CLIError) {
        let verifiesClients = node.listeners.contains { $0.tls?.verifyingAuthority != nil }
        node.clientCertificateRules = try CertificateRules(
            self,
            forPeers: false,
            hasAuthority: verifiesClients
        )
        node.servesGateway = try self[EtcdSettings.gateway]?.boolean() ?? true
        node.tokens = try TokenSettings(self)
        node.warnings += node.tokens.warnings
        node.discovery = try SRVDiscovery(
            self,
            usesTLS: node.peerTLS != nil,
            hasPeerAddress: node.peer != nil
        )
    }

    /// An empty value turns off a marker file that a source of lower priority names.
    private func markerFile(outside directory: String) throws(CLIError) -> String? {
        guard let value = nonEmpty(.markerFile) else { return nil }
        let file = try path(value)
        var isInside = try TextFile.isPath(file, inside: directory)
        // A symbolic link that leads out of the directory is lost with it too.
        for name in file.split(separator: "/") where !isInside && name != "." && name != ".." {
            isInside = try TextFile.isPath("\(file[..<name.startIndex]).", inside: directory)
        }
        guard isInside else { return file }
        throw CLIError(
            failure: "\(value.label) is inside the data directory \(directory)",
            cause: "it would be lost together with the data",
            fix: "name a file on another volume, such as the root file system"
        )
    }

    private func region() throws(CLIError) -> String {
        guard let value = self[.region], !value.text.isEmpty else { return "" }
        guard RegionName.isValid(value.text) else {
            throw value.invalid("region", expected: RegionName.rule, example: "eu-west-1")
        }
        return value.text
    }

    private func readLimits(into node: inout NodeConfiguration) throws(CLIError) {
        // As in etcd, zero is the default quota and a negative number is none.
        if let quota = try self[.quota]?.bytes(in: nil, example: "8GiB"), quota != 0 {
            node.quotaBytes = quota < 0 ? nil : quota
        }
        if let value = self[.txnOperations] {
            node.txnOperationsMax = try value.integer(
                in: SettingLimits.txnOperations,
                example: 1_024
            )
        }
        if let value = self[.requestBytes] {
            node.requestBytesMax = try value.bytes(in: SettingLimits.requestBytes, example: "10MiB")
        }
        if let value = nonEmpty(EtcdSettings.concurrentStreams) {
            node.concurrentStreamsMax = try value.integer(in: 0...Int(UInt32.max), example: 1_000)
        }
        node.shardCount = try self[.shards]?.integer(in: SettingLimits.shards, example: 4)
        node.diskReserveBytes =
            try self[.diskReserve]?.bytes(in: SettingLimits.diskReserveBytes, example: "1GiB")
        if let value = self[.eraseAfter] {
            node.eraseAfterNanoseconds =
                value.text == "0" ? nil : try value.nanoseconds(atLeast: "1s", example: "24h")
        }
    }

    private func readTracing(into node: inout NodeConfiguration) throws(CLIError) {
        if let value = self[.slowRequestThreshold] {
            let threshold =
                value.text == "0" ? 0 : try value.nanoseconds(atLeast: "0s", example: "250ms")
            node.slowRequestNanoseconds = threshold == 0 ? nil : threshold
        }
        if let value = self[.traceRateLimit] {
            let range = SettingLimits.tracedRequestsPerSecond
            node.tracedRequestsPerSecond = try value.integer(in: range, example: 100)
        }
    }

    private func readMemory(
        into node: inout NodeConfiguration,
        available: MemoryLimit
    ) throws(CLIError) {
        let given = try self[.memory]?.bytes(in: SettingLimits.memoryBytes, example: "4GiB")
        let limit = given.map { MemoryLimit(bytes: $0, source: .setting) } ?? available
        let range = ShardLimits.recordMemoryBytesMin...ShardLimits.recordMemoryBytesMax
        let records = try self[.recordMemory]?.bytes(in: range, example: "128MiB")
        let values = try self[.valueCache]?.bytes(
            in: SettingLimits.valueCacheBytes,
            example: "1GiB"
        )
        let requestBytesMax = MemoryBudget(limit).requestBytesMax
        if node.requestBytesMax > requestBytesMax {
            node.requestBytesMax = requestBytesMax
            let message =
                "requests are limited to \(requestBytesMax >> 20) MiB, which is 1/64 of the node's "
                + "memory: give it more for larger ones"
            node.warnings.append(
                SettingWarning(setting: Setting.requestBytes.flag, message: message)
            )
        }
        node.memory = MemoryBudget(
            limit,
            recordBytes: records,
            valueCacheBytes: values
        )
        node.cache = try CacheSettings(self, nodeMemory: limit)
        if node.cache.memoryBytes > limit.bytes / 4 * 3 {
            let message =
                "the cache may take most of the node's \(limit.bytes >> 20) MiB: lower its limit, "
                + "or give the node more memory"
            node.warnings.append(
                SettingWarning(setting: Setting.cacheMemory.flag, message: message)
            )
        }
        if let values, values > limit.bytes / 2 {
            let message =
                "cached values and keys together may exceed the node's \(limit.bytes >> 20) MiB: "
                + "lower the cache's size, or give the node more memory"
            node.warnings.append(SettingWarning(setting: Setting.valueCache.flag, message: message))
        }
        if limit.bytes > available.bytes {
            let message =
                "the memory setting exceeds the \(available.bytes >> 20) MiB that are available, "
                + "so the kernel may kill the node: lower it, or raise the cgroup limit"
            node.warnings.append(SettingWarning(setting: Setting.memory.flag, message: message))
        }
        if let records, records * SettingLimits.recordMemoryOverhead > limit.bytes {
            let message =
                "records can take \(SettingLimits.recordMemoryOverhead) times their budget, which "
                + "exceeds the node's \(limit.bytes >> 20) MiB: lower it, or give the node more memory"
            node.warnings.append(
                SettingWarning(setting: Setting.recordMemory.flag, message: message)
            )
        }
    }

    private func readTiming(into node: inout NodeConfiguration) throws(CLIError) {
        let givenHeartbeat =
            try self[.heartbeat]?.milliseconds(
                in: SettingLimits.heartbeatMilliseconds,
                example: 100
            )
        let givenElection = try self[.electionTimeout]?
            .milliseconds(in: SettingLimits.electionMilliseconds, example: 1_000)
        guard givenHeartbeat != nil || givenElection != nil else { return }
        // A setting that is left out stays at its default, unless the other one needs more room.
        let heartbeat =
            givenHeartbeat
            ?? min(
                SettingLimits.heartbeatMillisecondsDefault,
                max(SettingLimits.heartbeatMilliseconds.lowerBound, (givenElection ?? 0) / 10)
            )
        let election =
            givenElection
            ?? max(
                SettingLimits.electionMillisecondsDefault,
                min(SettingLimits.electionMilliseconds.upperBound, heartbeat * 10)
            )
        node.heartbeatMilliseconds = heartbeat
        node.electionMilliseconds = election
        let ratio = SettingLimits.heartbeatsPerElectionMin
        guard election < heartbeat * ratio else { return }
        throw CLIError(
            failure: "an election timeout of \(election) ms is too short for a heartbeat "
                + "interval of \(heartbeat) ms",
            cause: "the timeout must be at least \(ratio) times the interval",
            fix:
                "raise --election-timeout to \(heartbeat * ratio) or more, or lower --heartbeat-interval"
        )
    }

    private enum CompactionMode: String, CaseIterable {
        case periodic, revision
    }

    /// As in etcd, a bare number counts hours or revisions, and zero keeps all history.
    private func historyRetention() throws(CLIError) -> HistoryRetention? {
        let mode: CompactionMode = try self[.compactionMode]?.word() ?? .periodic
        guard let value = self[.compactionRetention], value.text != "0",
            Interval.nanoseconds(in: value.text) != 0
        else { return nil }
        switch mode {
        case .revision:
            return .revisions(try value.integer(in: 1...Int.max, example: 1_000))
        case .periodic:
            let period = UInt64(value.text) == nil ? value : value.with(text: value.text + "h")
            return .period(nanoseconds: try period.nanoseconds(atLeast: "1s", example: "8h"))
        }
    }

    private func progressNanoseconds() throws(CLIError) -> UInt64? {
        guard let value = self[.progressInterval] else { return nil }
        if style == .etcd {
            // etcd's YAML has durations in nanoseconds, and zero selects the default.
            let number = UInt64(value.text) ?? Interval.nanoseconds(in: value.text)
            if number == 0 { return nil }
            if let number, number >= 100_000_000 { return number }
        }
        return try value.nanoseconds(atLeast: "100ms", example: "10m")
    }
}
