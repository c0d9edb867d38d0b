import AsyncHTTPClient
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletNodeSettings
import MartletWorkloads
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// Measures what the nodes spend during a benchmark, from their `/metrics` before and after it.
actor NodeMeter {
    struct Node: Sendable {
        var name: String

        /// The URL whose metrics were read; nil if none responded.
        var url: String?

        /// Nil unless the node ran from start to end.
        var usage: NodeUsage?

        /// Why there is no usage.
        var problem: String?
        fileprivate var first: MetricsSample?
    }

    private struct ScrapeError: Error { var reason: String }

    private static let pageBytesMax = 64 << 20
    private static let timeoutSeconds: Int64 = 15

    /// A password's token is valid for five minutes.
    private static let tokenLifetime = Duration.seconds(240)

    /// The etcd port, which lists the members and serves metrics to a caller with credentials.
    private let etcd: (endpoints: [Endpoint], keyspace: String?, access: ClientAccess)?

    /// The URLs of `--metrics`, which receive no password, token or certificate.
    private let urls: [String]
    private let http: HTTPClient
    private var authorization: String?
    private var loginTime = ContinuousClock.now
    private(set) var nodes: [Node] = []

    init(etcd target: EtcdTarget?, urls: [String]) throws(CLIError) {
        etcd = target.map { ($0.connection.addresses, $0.keyspace, $0.connection.access) }
        self.urls = urls
        var tls = target?.connection.settings.tls
        if !urls.isEmpty { tls = tls.map { ClientTLS(cacert: $0.cacert) } }
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: try tls?.configuration(protocols: []),
            redirectConfiguration: .disallow
        )
        configuration.httpVersion = .http1Only
        configuration.connectionPool.retryConnectionEstablishment = false
        http = HTTPClient(
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
            configuration: configuration
        )
    }

    /// Parses `--metrics`: addresses or URLs, with or without the path.
    static func urls(in flags: [String]) throws(CLIError) -> [String] {
        var urls: [String] = []
        for text in flags.flatMap(EndpointList.split) {
            let scheme = text.hasPrefix("https://") ? "https://" : "http://"
            let parts = text.trimmingPrefix(scheme).split(separator: "/")
            guard let address = parts.first.flatMap({ Address(String($0)) }), !text.contains("@"),
                parts.count == 1 || parts.dropFirst() == ["metrics"]
            else {
                throw CLIError(
                    failure: "invalid --metrics",
                    cause:
                        "expected each node's HTTP port, as HOST:PORT or http://HOST:PORT/metrics",
                    fix: "--metrics n1:2381,n2:2381,n3:2381"
                )
            }
            urls.append("\(scheme)\(address)")
        }
        return urls
    }

    /// Finds the nodes and takes the first samples.
    func start() async {
        let members = await logIn()
        let scheme = etcd?.access.tls == nil ? "http://" : "https://"
        let given = urls.isEmpty ? etcd?.endpoints.map { "\(scheme)\($0)" } ?? [] : urls
        nodes = members.map { Node(name: $0.name, problem: "no response") }
        var problem: String?
        // The given endpoints come first: they are known to accept the caller's credentials.
        for isAdvertised in urls.isEmpty ? [false, true] : [false] {
            let missing = zip(members, nodes).filter { $1.url == nil }.flatMap(\.0.clientURLs)
            let tried =
                isAdvertised
                ? missing.filter { $0.hasPrefix(scheme) && !given.contains($0) } : given
            for (url, result) in await scrape(tried) {
                switch result {
                case .success(let sample): add(sample, from: url, members)
                case .failure(let error):
                    problem = problem ?? "\(url): \(error.reason)"
                    if members.isEmpty { nodes.append(Node(name: url, problem: error.reason)) }
                }
            }
        }
        guard !nodes.contains(where: { $0.url != nil }) else { return }
        for index in nodes.indices { nodes[index].problem = "its metrics could not be read" }
        Output.warn(
            "cannot read the nodes' metrics (\(problem ?? "no etcd endpoints are given")), so 'martlet "
                + "plan' cannot use this result; name their HTTP ports with --metrics URL,..."
        )
    }

    private func add(_ sample: MetricsSample, from url: String, _ members: [Member]) {
        guard !nodes.contains(where: { $0.first != nil && $0.first?.nodeID == sample.nodeID })
        else {
            return
        }
        let id = sample.nodeID.flatMap { UInt64($0, radix: 16) }
        if let index = members.firstIndex(where: { $0.id == id }) {
            nodes[index] = Node(name: members[index].name, url: url, first: sample)
        } else if members.isEmpty {
            nodes.append(Node(name: url, url: url, first: sample))
        } else {
            Output.warn("ignoring \(url), which is not a member of the cluster")
        }
    }

    /// Takes the last samples.
    func finish() async {
        if loginTime.duration(to: .now) > Self.tokenLifetime { _ = await logIn() }
        for (url, result) in await scrape(nodes.compactMap(\.url)) {
            guard let index = nodes.firstIndex(where: { $0.url == url }),
                let first = nodes[index].first
            else { continue }
            switch result {
            case .success(let last) where last.hasRestarted(since: first):
                nodes[index].problem = "restarted during the run"
            case .success(let last): nodes[index].usage = NodeUsage(from: first, to: last)
            case .failure(let error): nodes[index].problem = "lost during the run: \(error.reason)"
            }
        }
    }

    func close() async { try? await http.shutdown() }

    /// Renews `authorization`, and returns the members if the cluster lists them.
    private func logIn() async -> [Member] {
        guard let etcd,
            let client = try? await EtcdClient.connect(
                to: etcd.endpoints,
                keyspace: etcd.keyspace,
                etcd.access
            )
        else { return [] }
        if urls.isEmpty {
            var token = etcd.access.token?.text
            if let user = etcd.access.user { token = try? await client.token(of: user)?.text }
            authorization = token.map { "Bearer \($0)" }
        }
        loginTime = .now
        let list: MemberListResponse? = try? await client.call(.memberList, MemberListRequest())
        await client.close()
        return list?.members.sorted { $0.name < $1.name } ?? []
    }

    /// Reads all pages at once, and returns them in the order of `urls`.
    private func scrape(_ urls: [String]) async -> [(String, Result<MetricsSample, ScrapeError>)] {
        let reads = urls.map { url in
            Task { [http, authorization] in await Self.read(url, authorization, http) }
        }
        // The client's own deadline does not cover the body.
        let deadline = Task {
            try await Task.sleep(for: .seconds(Self.timeoutSeconds))
            for read in reads { read.cancel() }
        }
        defer { deadline.cancel() }
        var results: [(String, Result<MetricsSample, ScrapeError>)] = []
        for (url, read) in zip(urls, reads) { results.append((url, await read.value)) }
        return results
    }

    private static func read(
        _ url: String,
        _ authorization: String?,
        _ http: HTTPClient
    ) async -> Result<MetricsSample, ScrapeError> {
        var request = HTTPClientRequest(url: url + "/metrics")
        if let authorization { request.headers.add(name: "Authorization", value: authorization) }
        guard let response = try? await http.execute(request, timeout: .seconds(timeoutSeconds)),
            let body = try? await response.body.collect(upTo: pageBytesMax)
        else { return .failure(ScrapeError(reason: "no response")) }
        guard response.status == .ok else {
            return .failure(ScrapeError(reason: "HTTP \(response.status.code)"))
        }
        let sample = MetricsSample(page: String(buffer: body))
        return sample.hasProcessMetrics
            ? .success(sample) : .failure(ScrapeError(reason: "not a node's metrics"))
    }
}
