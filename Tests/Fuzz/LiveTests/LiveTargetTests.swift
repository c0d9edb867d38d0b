import FoundationEssentials
import MartletTesting
import Testing

@testable import MartletLiveFuzzTargets

/// Runs the live targets without libFuzzer.
///
/// `SEED` changes which boundary numbers are picked.
struct LiveTargetTests {
    private static let corpus = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().appending(path: "Corpus")
    private static let seed = UInt64(ProcessInfo.processInfo.environment["SEED"] ?? "") ?? 1

    /// A route sample removes what it creates, so that it can be repeated.
    ///
    /// Its lines must succeed, unless they start with `!`.
    @Test(arguments: LiveTargets.all.map(\.name))
    func samplesWithBoundaryNumbersAndFoundInputsHoldNoFault(_ name: String) async throws {
        let target = try #require(LiveTargets.named(name))
        let folder = Self.corpus.appending(path: name)
        var numbers = BoundaryNumbers(seed: Self.seed)
        for file in try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted() {
            let input = [UInt8](try Data(contentsOf: folder.appending(path: file)))
            do {
                if !file.hasPrefix("sample-") {
                    try await target.run(input)
                } else if let routes = target as? RouteTarget {
                    try await vary(input.split(separator: UInt8(ascii: "\n")), routes, &numbers)
                } else {
                    if try await !target.run(input) { Issue.record("\(file) was rejected") }
                    for text in numbers.variants(of: input[...]) {
                        try await target.run(Array(text))
                    }
                }
            } catch {
                Issue.record("\(file): \(error)")
            }
            await target.stop()
        }
    }

    private func vary(
        _ lines: [ArraySlice<UInt8>],
        _ target: RouteTarget,
        _ numbers: inout BoundaryNumbers
    ) async throws {
        for line in lines {
            var response = ""
            // A new node or topic is unavailable until it has a leader.
            try await TestCluster.waitUntil("a sample's request to be served") {
                response = try await target.send(line, isPatient: true)
                return line.starts(with: "!".utf8) || !response.hasPrefix("HTTP/1.1 503")
            }
            if response.isEmpty || response.isSuccess == line.starts(with: "!".utf8) {
                let reason = response.split(separator: "\r\n").last ?? ""
                Issue.record("\(String(decoding: line.prefix(100), as: UTF8.self)) got \(reason)")
            }
        }
        for (index, line) in lines.enumerated() {
            for variant in numbers.variants(of: line) {
                guard try await target.send(variant).isSuccess, !line.starts(with: "=".utf8),
                    !line.contains(" GET ".utf8)
                else { continue }
                // The later lines use and remove what was stored; the earlier ones prepare again.
                for other in lines[(index + 1)...] + lines[..<index] {
                    _ = try await target.send(other)
                }
            }
            _ = try await target.send(line)
        }
    }

    @Test(arguments: [
        "/api/v1/nodes", "/api/v1/nodes/", "//api/v1/nodes", "/v3/cluster/member/add",
        "/v3/cluster/member/update", "/v3/kv/../cluster/member/add", "/api/v1/backups/%2e%2e",
        "/livez|A: b\r\rPOST /api/v1/nodes",
    ])
    func anInputCannotNameAPeerOrAParentFolder(_ target: String) {
        #expect(RouteRequest(ArraySlice("root POST \(target)".utf8)) == nil)
    }
}

extension String {
    fileprivate var isSuccess: Bool { hasPrefix("HTTP/1.1 2") }
}
