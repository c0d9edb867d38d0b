import Testing

/// Code that serves requests leaves the order of their checks to `RequestPipeline` (docs/design/access-control.md).
struct PipelineTests {
    private static let rule = LineRule(
        name: "ask the RequestPipeline",
        layers: ["Fronts", "Features", "NodeAPI"],
        modules: ["Node/EtcdHTTP", "Node/OIDC"],
        words: ["shard.readiness.mayAnswer", ".throttles(", ".isOutrun(", "QuotaEnforcer("],
        caught: [
            "guard context.shard.readiness.mayAnswer else {", "if audit.throttles(identity) {",
        ],
        spared: ["guard pipeline.isReady else {", "shard.readiness(of: group)?.mayAnswer"]
    ) { _ in true }

    @Test func noFrontChecksForItself() {
        // An admitted HTTP request asks for audit room from outside the shards.
        let files = SourceFile.sources.filter { !$0.path.hasSuffix("APIKit/Access/Caller.swift") }
        #expect(Self.rule.faults(in: files) == [])
    }

    @Test(arguments: rule.caught + rule.spared)
    func theRuleFindsWhatItShould(_ line: String) {
        let faults = Self.rule.faults(in: [SourceFile(layer: "Fronts", lines: [line])])
        #expect(faults.isEmpty == Self.rule.spared.contains(line))
    }
}
