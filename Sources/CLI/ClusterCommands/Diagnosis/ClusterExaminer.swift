import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletMonitoring

/// Reads as much of a cluster's state as it can, also with nodes down and without a quorum.
struct ClusterExaminer {
    let target: EtcdTarget

    /// The least timeout of a call once a node has responded, because that node waits for the others.
    var timeoutSecondsMin: Int64 = 0

    var anonymous: ClientAccess {
        var access = target.connection.access
        access.user = nil
        return access
    }

    /// Calls `body` once with the facts, and with the connection that they came from if it is still usable.
    ///
    /// It throws `ClientError` if no endpoint responds or the caller is not a cluster admin.
    func examine<Value>(
        _ body: (ClusterFacts, EtcdClient?) async -> Value
    ) async throws(ClientError) -> Value {
        let (endpoint, list) = try await firstResponder()
        var (access, quorum) = await login(at: endpoint)
        access.timeoutSeconds = max(access.timeoutSeconds, timeoutSecondsMin)
        var facts = ClusterFacts(list)
        var client: EtcdClient?
        do throws(ClientError) {
            let connected = try await EtcdClient.connect(to: [endpoint], access)
            client = connected
            facts = try await ClusterFacts.read(from: connected)
            facts.addressFailures = await AddressProbe.failures(of: facts)
        } catch {
            await client?.close()
            client = nil
            guard error.isTransient else { throw error }
            facts.failure = error.description
        }
        if facts.health == nil {
            if quorum == nil { quorum = await hasQuorum(at: endpoint) }
            facts.hasQuorum = quorum
            facts.unreachable = await Cluster.Health.unreachable(
                facts.members.filter { $0.id != facts.source },
                anonymous
            )
        }
        let value = await body(facts, client)
        await client?.close()
        return value
    }

    /// How to connect for a node's reports, and whether it has a quorum, if that had to be asked.
    ///
    /// A node without a quorum checks a password against its own replicas. If it has no authentication,
    /// it holds a login until a leader confirms that, so the password is sent only if it is needed.
    func login(at endpoint: Endpoint) async -> (access: ClientAccess, hasQuorum: Bool?) {
        let access = target.connection.access
        guard access.user != nil else { return (access, nil) }
        let quorum = await hasQuorum(at: endpoint)
        guard quorum == false else { return (access, quorum) }
        let needsLogin = await anonymousReportError(at: endpoint)?.isDenial == true
        return (needsLogin ? access : anonymous, false)
    }

    /// The first node that can report the cluster's health, or else the first that responds.
    private func firstResponder() async throws(ClientError) -> (Endpoint, MemberListResponse) {
        var failures: [ConnectionFailure] = []
        var lastError: ClientError?
        var damaged: (Endpoint, MemberListResponse)?
        let endpoints = try await target.connection.locatedInOneCluster()
        for endpoint in endpoints {
            do throws(ClientError) {
                let list = try await memberList(at: endpoint, isLinearizable: false)
                if endpoints.count == 1 { return (endpoint, list) }
                let error = await anonymousReportError(at: endpoint)
                if error?.reasonForNoReport == nil { return (endpoint, list) }
                damaged = damaged ?? (endpoint, list)
            } catch .connectionFailed(let more) {
                failures += more
            } catch {
                lastError = error
            }
        }
        guard let damaged else { throw lastError ?? .connectionFailed(failures) }
        return damaged
    }

    private func anonymousReportError(at endpoint: Endpoint) async -> ClientError? {
        do {
            _ = try await EtcdClient.withConnection(to: [endpoint], anonymous) {
                try await $0.health()
            }
            return nil
        } catch {
            return error as? ClientError
        }
    }

    /// Nil if the node rejects the question.
    private func hasQuorum(at endpoint: Endpoint) async -> Bool? {
        // The read would wait for its timeout.
        if await target.connection.directory(at: endpoint)?.hasQuorum == false { return false }
        do throws(ClientError) {
            _ = try await memberList(at: endpoint, isLinearizable: true)
            return true
        } catch {
            return error.isTransient ? false : nil
        }
    }

    func memberList(
        at endpoint: Endpoint,
        isLinearizable: Bool
    ) async throws(ClientError) -> MemberListResponse {
        let client = try await EtcdClient.connect(to: [endpoint], anonymous)
        let result: Result<MemberListResponse, ClientError>
        do throws(ClientError) {
            let request = MemberListRequest(linearizable: isLinearizable)
            result = .success(try await client.call(.memberList, request))
        } catch {
            result = .failure(error)
        }
        await client.close()
        return try result.get()
    }
}
