internal import MartletCompression
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Builds this node's reports: it gathers their inputs from the shards, and a worker does the rest.
final class ReportBuilder {
    typealias Completion = (Result<ByteSlice, ReportFailure>) -> Void

    private struct Build {
        var inputs: ReportInputs
        let isCompressed: Bool
        let completion: Completion

        /// The inputs that have been requested and have not arrived.
        var missingCount: Int
    }

    private let context: FrontContext
    private let router: Router<DiagnosticsFront>
    private let sources: ReportSources
    private let startedAt: Instant
    private var builds: [UInt64: Build] = [:]
    private var lastID: UInt64 = 0

    init(_ context: FrontContext, _ router: Router<DiagnosticsFront>, _ sources: ReportSources) {
        self.context = context
        self.router = router
        self.sources = sources
        startedAt = context.clock.now
    }

    /// Calls `completion` once with the report's JSON, possibly before it returns.
    func build(_ query: ReportQuery, isCompressed: Bool, completion: @escaping Completion) {
        guard builds.count < query.share(of: DiagnosticsLimits.buildsMax) else {
            return completion(.failure(.busy))
        }
        lastID += 1
        let id = lastID
        let shards = ShardInspection.isNeeded(for: query) ? router.shards : []
        builds[id] = Build(
            inputs: ReportInputs(query, context, startedAt: startedAt),
            isCompressed: isCompressed,
            completion: completion,
            // The last one is this method's own, so that the build outlives its requests.
            missingCount: shards.count + [.traffic, .metrics].count(where: query.includes) + 1
        )
        for shard in shards {
            router.send(to: shard) { front in
                front.runInSteps(ShardInspection()) {
                    $0.advance($1, for: query)
                } completion: { front, inspection in
                    front.router.send(to: .home) {
                        $0.builder.add(to: id) { $0.shards.append(inspection) }
                    }
                }
            }
        }
        if query.includes(.traffic) {
            context.host.collectTraffic { [weak self] report in
                self?.add(to: id) { $0.traffic = report }
            }
        }
        if query.includes(.metrics) {
            context.host.collectMetrics(for: .authorized) { [weak self] page in
                self?.add(to: id) { $0.metrics = page }
            }
        }
        add(to: id) { _ in }
    }

    private func add(to id: UInt64, _ input: (inout ReportInputs) -> Void) {
        guard var build = builds[id] else { return }
        input(&build.inputs)
        build.missingCount -= 1
        builds[id] = build
        guard build.missingCount == 0 else { return }
        let (inputs, isCompressed, sources) = (build.inputs, build.isCompressed, sources)
        let ticket = router.offload(to: sources.workers) {
            Self.pack(inputs.report(sources), isCompressed: isCompressed)
        } completion: { front, result in
            front.builder.finish(id, with: result)
        }
        if ticket == nil { finish(id, with: .failure(.busy)) }
    }

    private func finish(_ id: UInt64, with result: Result<ByteSlice, ReportFailure>) {
        builds.removeValue(forKey: id)?.completion(result)
    }

    private static func pack(
        _ report: NodeReport,
        isCompressed: Bool
    ) -> Result<ByteSlice, ReportFailure> {
        let json = ReportJSON.encode(report)
        guard json.count <= DiagnosticsLimits.reportBytesMax else { return .failure(.tooLarge) }
        guard isCompressed else { return .success(json) }
        guard let compressed = CompressionCodec.zstd.compressed(json),
            compressed.count <= DiagnosticsLimits.noteBytesMax
        else { return .failure(.tooLarge) }
        return .success(compressed)
    }
}
