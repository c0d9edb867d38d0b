internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemEnvironment

extension NodeConfiguration {
    /// Adds the membership that the data directory records or, on a first start, that the cluster grants.
    func admitted(
        tls: PeerTLS?,
        on machine: any NodeMachine
    ) async throws(CLIError) -> NodeConfiguration {
        let recorded: RecordedMembership?
        do throws(DataDirectoryError) {
            recorded = try DataDirectory.membership(in: dataDirectory)
        } catch {
            throw error.complaint
        }
        let resumed = try recorded.map(resuming)
        try (resumed ?? self).anonymousAccess.checkPeerPort(of: resumed ?? self)
        if let resumed { return resumed }
        guard !forcesNewCluster else {
            throw CLIError(
                failure: "--force-new-cluster needs the data directory of a former member",
                cause: "\(dataDirectory) holds no data",
                fix: "correct --data-dir, or remove --force-new-cluster to start a new node"
            )
        }
        var configuration = try await discovered()
        guard !join.isEmpty || etcdBootstrap?.joinsExisting == true else {
            try checkFirstStart()
            return configuration
        }
        let cluster = ClusterJoin(node: configuration, tls: tls, machine: machine)
        let admission = try await cluster.admission()
        configuration.admission = admission
        try await cluster.checkStorage(of: admission)
        guard let modes = try await cluster.kafkaAuthModes(of: admission) else {
            if inheritsKafkaAuth {
                let message =
                    "the other nodes did not report a Kafka authentication mode to inherit"
                let fix = "if they run with --kafka-auth, set it on this node too"
                log.open(node: name).tell(LogRecord(.warn, message, [.text("fix", fix)]))
            }
            return configuration
        }
        return try configuration.inheriting(modes)
    }

    /// Fails if peers that verify member IDs, as this node does, would reject its certificate.
    func checkMemberID(in tls: PeerTLS?) throws(CLIError) {
        guard let tls, let files = peerTLS, tls.verifiesMemberID, !tls.isIssued(for: id) else {
            return
        }
        let host = (peerAdvertised ?? peer)?.host ?? "HOST"
        throw CLIError(
            failure: "\(files.certificate) was not issued for member \(id.hex)",
            cause: "--peer-verify-member-id requires the URI \(PeerTLS.uri(of: id)) "
                + "among its subject alternative names",
            fix: "martlet certs issue --node \(name)=\(host) --member-id \(id.hex) --force"
        )
    }

    /// Applies what a used data directory records; `DataDirectory.open` rejects any mismatch that remains.
    func resuming(_ recorded: RecordedMembership) throws(CLIError) -> NodeConfiguration {
        var configuration = self
        configuration.resumeDiscovered(recorded.node, members: recorded.members)
        configuration = configuration.completed(origin: recorded.origin, joiners: recorded.others)
        configuration.formerClusters = recorded.formerClusters
        configuration.anonymousAccess.resume(
            recorded.anonymous,
            members: recorded.members,
            of: self
        )
        if let text = recorded.kafkaAuth {
            guard let modes = KafkaAuthModes(text) else {
                throw DataDirectoryError.malformed("\(dataDirectory)/node.json").complaint
            }
            configuration = try configuration.inheriting(modes)
        }
        if let peers = recorded.peers {
            configuration.admission = JoinResponse(
                cluster: recorded.cluster,
                node: recorded.node,
                peers: JoinResponse.peers(from: peers)
            )
        } else if !join.isEmpty {
            throw CLIError(
                failure: "--join cannot be used with \(dataDirectory)",
                cause: "the directory belongs to a node that founded a cluster",
                fix: "start it with its original settings, or join with an empty --data-dir"
            )
        }
        guard etcdBootstrap != nil else { return configuration }
        return configuration.ignoringInitialSettings(
            cluster: recorded.cluster,
            members: recorded.members
        )
    }
}
