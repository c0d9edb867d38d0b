import MartletCLISupport
import MartletClientCore
import MartletDoctor
import MartletEtcdWire
import MartletKeyspaceModel

/// Reads as much of a cluster's state as it can, also with nodes down and without a quorum.
struct ClusterExaminer {
    let target: EtcdTarget

    /// The least timeout of a call once a node has responded, because that node waits for the others.
    let timeoutSecondsMin: Int64

    private var anonymous: ClientAccess {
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
        var access = target.connection.access
        var quorum: Bool?
        // A password login needs a quorum. Without one, the cluster may still admit anonymous callers.
        if access.user != nil {
            quorum = await hasQuorum(at: endpoint)
            if quorum == false { access.user = nil }
        }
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
            let lacksLogin = quorum == false && error.isDenial
            guard lacksLogin || error.isTransient else { throw error }
            facts.failure =
                lacksLogin
                ? "a password login needs a quorum; a client certificate does not"
                : error.description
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
                if await canReport(at: endpoint) { return (endpoint, list) }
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

    /// False only if the node says that its data is damaged or still empty.
    private func canReport(at endpoint: Endpoint) async -> Bool {
        do {
            _ = try await EtcdClient.withConnection(to: [endpoint], anonymous) {
                try await $0.health()
            }
            return true
        } catch {
            return (error as? ClientError)?.reasonForNoReport == nil
        }
    }

    /// Nil if the node rejects the question.
    private func hasQuorum(at endpoint: Endpoint) async -> Bool? {
        do throws(ClientError) {
            _ = try await memberList(at: endpoint, isLinearizable: true)
            return true
        } catch {
            return error.isTransient ? false : nil
        }
    }

    private func memberList(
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
